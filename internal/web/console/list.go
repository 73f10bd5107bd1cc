package console

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// pageRows is the length of one page of a list.
const pageRows = 50

// list is one page of a longer list.
type list[T any] struct {
	Rows           []T
	Search         string
	All, Found     int // rows before and after the search
	From, To       int // of Rows, counted from 1
	Previous, Next string
}

// searched is paged for the rows in one of whose names the parameter q occurs, in any case.
func searched[T any](v *visit, rows []T, names func(*T) []string) *list[T] {
	all, search := len(rows), v.query.Get("q")
	if want := strings.ToLower(strings.TrimSpace(search)); want != "" {
		rows = slices.DeleteFunc(rows, func(row T) bool {
			return !slices.ContainsFunc(names(&row), func(s string) bool { // as it is, or as pages show it
				return strings.Contains(strings.ToLower(s), want) || strings.Contains(strings.ToLower(text(s)), want)
			})
		})
	}

	l := paged(v, "page", rows)
	l.All, l.Search = all, search
	return l
}

// paged cuts out the page that a parameter names, or the nearest one.
func paged[T any](v *visit, param string, rows []T) *list[T] {
	last := max((len(rows)+pageRows-1)/pageRows, 1)
	n, _ := strconv.Atoi(v.query.Get(param))
	n = min(max(n, 1), last)

	from, to := (n-1)*pageRows, min(n*pageRows, len(rows))
	l := &list[T]{Rows: rows[from:to], All: len(rows), Found: len(rows), From: from + 1, To: to}
	if n > 1 {
		l.Previous = v.linkWith(param, int64(n-1))
	}
	if n < last {
		l.Next = v.linkWith(param, int64(n+1))
	}
	return l
}

// linkWith is the link to this page with one parameter changed.
func (v *visit) linkWith(param string, n int64) string {
	q := url.Values{}
	maps.Copy(q, v.query)
	q.Set(param, strconv.FormatInt(n, 10))
	return "?" + q.Encode()
}
