package spare

import "sekali/meta"

// Version returns a value that is another one whenever a copy may have changed, or nil before Attach.
func (r *Records) Version() *meta.State { return r.state() }
