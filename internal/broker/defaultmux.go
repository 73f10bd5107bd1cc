package broker

import (
	"net/http"

	"sekali/internal/defaultmux"
	"sekali/internal/web/admin"
)

// Programs that import this package rely on the profiles being on the default mux.
func init() {
	if !defaultmux.Leave {
		admin.RouteProfiles(http.DefaultServeMux)
	}
}
