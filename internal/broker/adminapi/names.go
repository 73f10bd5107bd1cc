package adminapi

import "sync"

// recentNamesMax bounds a recentNames.
const recentNamesMax = 10_000

// recentNames is a set of topic names that forgets its oldest when it is full. The zero value is empty, and any
// goroutine may use it.
type recentNames struct {
	mu    sync.Mutex
	names map[string]bool // false: removed since
	order []string        // the keys of names, oldest first
}

func (r *recentNames) set(name string, member bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if _, known := r.names[name]; !known {
		if !member {
			return
		}
		r.order = append(r.order, name)
	}
	if r.names == nil {
		r.names = map[string]bool{}
	}
	r.names[name] = member

	if len(r.order) > recentNamesMax {
		delete(r.names, r.order[0])
		r.order = r.order[1:]
	}
}

func (r *recentNames) has(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.names[name]
}
