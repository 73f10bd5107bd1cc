package gate

import (
	"mime"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"

	"sekali/internal/web/problem"
)

// checkOrigin rejects a write that a browser sends for a page of another origin. Such a page cannot read a response,
// because none has CORS headers.
func (g *Gate) checkOrigin(r *http.Request) *problem.Problem {
	if g.origins.Check(r) != nil {
		return problem.New(http.StatusForbidden, "cross-origin", "pages of another origin may not use this server")
	}
	return nil
}

// checkHost stops DNS rebinding, by which a foreign page becomes this server's origin under a name of its own.
func (g *Gate) checkHost(header string) *problem.Problem {
	name := hostName(header)
	if _, err := netip.ParseAddr(name); err == nil || name == "localhost" ||
		slices.ContainsFunc(g.cfg.Hosts, func(h string) bool { return hostName(h) == name }) {
		return nil
	}
	return problem.New(http.StatusForbidden, "foreign-host",
		"without a login the host must be an IP address, localhost, or listed in sekali.http.hosts; %.255q is not", name)
}

// LoopbackHost reports whether a Host header is localhost, a name below it, or a loopback address.
func LoopbackHost(header string) bool {
	name := hostName(header)
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip.IsLoopback()
	}
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}

func hostName(header string) string {
	return strings.ToLower(strings.TrimSuffix(strings.Trim(withoutPort(header), "[]"), "."))
}

// checkBody demands a JSON type of every POST and PUT, with a body or without: a form cannot send one, and a script of
// another origin needs a permission that is never given. The same holds for application/octet-stream, which is
// accepted where the body is a record's value.
func checkBody(r *http.Request) *problem.Problem {
	if r.Method != http.MethodPost && r.Method != http.MethodPut {
		return nil
	}

	kind, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	hasJSONSuffix := strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json")
	isJSON := kind == "application/json" || hasJSONSuffix
	isValue, _ := path.Match("/v1/topics/*/record", r.URL.EscapedPath())

	var detail string
	switch charset, encoding := params["charset"], strings.Join(r.Header.Values("Content-Encoding"), ","); {
	case isValue && !isJSON && kind != "application/octet-stream":
		detail = "send the header Content-Type: application/json, or application/octet-stream"
	case err != nil, !isJSON && !isValue:
		detail = "send the header Content-Type: application/json"
	case charset != "" && !strings.EqualFold(charset, "utf-8") && !strings.EqualFold(charset, "utf8"):
		detail = "send the body in UTF-8"
	case encoding != "" && !strings.EqualFold(encoding, "identity"):
		detail = "send the body uncompressed, without Content-Encoding"
	default:
		return nil
	}
	return problem.New(http.StatusUnsupportedMediaType, "unsupported-media-type", "%s", detail)
}
