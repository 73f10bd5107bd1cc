package broker

import "sekali/coord"

// deleted reports whether the topic of a participant is gone. On a cluster it stays in its transaction until the end.
func (s *Server) deleted(tp coord.TP) bool {
	return tp.ID != [16]byte{} && s.store.Catalog().ByID[tp.ID] == nil
}
