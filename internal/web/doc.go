// Package web has no code. Its subpackages are all that a node serves over HTTP:
//
//	gate     the listeners: limits of connections, guards against pages of other origins, logins
//	api      the routes of docs/http.md, and those of the REST Proxy
//	console  read-only pages, made of a Report from each node
//	admin    the operator's port: metrics, health, profiles, and the console without records
//	problem  the error response
//	respell  one spelling of JSON, for keys and for the comparison of repeated requests
//
// Package broker starts the gate and the admin port, and gives them their routes and functions that reach the node.
// Nothing here imports it.
//
// The gate checks a request's origin, login and host, and the type of its body, in this order. The api then waits for
// the caller's quota, checks its rights before it reads a body, reserves memory, decodes, and calls package front as
// that principal, so that the broker applies the ACLs again. A write is finished even if its client leaves; a read or
// a take ends with its client. The console gets unfiltered reports, so each page must itself remove what the viewer may
// not see.
//
// A request runs on its goroutine of net/http. An event stream adds one for each leader, and a page one for each node.
// Requests wait for each other at the budgets of memory in api.API, and at the turns of console.Console. No node keeps
// a client's position, so any node can serve the next request.
//
// The parsers and pages are tested here, and whole requests against a node:
//
//	go test ./internal/web/...
//	go test ./internal/broker -run 'HTTP|Console'
package web
