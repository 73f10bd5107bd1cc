package broker

import (
	"encoding/json"
	"net/http"

	"sekali/internal/tier/tierbackup"
)

// toTier has the node put a backup into its bucket, and reports the progress.
func (c *copyServer) toTier(w http.ResponseWriter, r *http.Request) (ok bool) {
	tier := c.s.core.Tier()
	if tier == nil {
		http.Error(w, "tiered storage is off on this node; name a target, such as s3://BUCKET/PREFIX", http.StatusConflict)
		return false
	}

	out := c.patient(w)
	lines, state := json.NewEncoder(out), tierbackup.Progress{}
	name, err := tier.Backups().Take(r.Context(), func(done, total int64) {
		// A line for each percent at most, which the socket holds even if the client sleeps.
		if min(done, total)-state.Done > total/100 {
			state.Done, state.Total = min(done, total), total
			_, _ = lines.Encode(state), out.rc.Flush() // a client that is gone ends the context
		}
	})

	state.Name, state.URL = name, tier.Bucket().String()
	if err != nil {
		state.Error = err.Error()
	}
	_ = lines.Encode(state)
	return err == nil
}
