package tidy

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	statusPackage = "sekali/internal/cluster/status"
	kindsFile     = "internal/cluster/status/kinds.go"
)

// TestFindingsAreDeclared: each finding takes its kind from the table behind docs/reference/findings.md, and each kind
// of that table is raised somewhere.
func TestFindingsAreDeclared(t *testing.T) {
	headings := lines(t, "docs/reference/findings.md")
	raised := map[string]bool{}
	declared := map[string]string{}

	for _, s := range sources(t) {
		if s.path == kindsFile {
			declared = stringConstants(s)
		}
		if s.test {
			continue
		}

		status := importName(s, statusPackage)
		for _, kind := range raisedKinds(s, status) {
			name := selected(kind, status)
			if !strings.HasPrefix(name, "Kind") {
				t.Errorf("%s: the kind of a finding must be a constant of %s", s.at(kind), kindsFile)
			}
			raised[name] = true
		}
	}

	if len(declared) == 0 {
		t.Fatalf("%s declares no kind", kindsFile)
	}
	for name, kind := range declared {
		if !raised[name] {
			t.Errorf("no finding has the kind %s", kind)
		}
		if !slices.Contains(headings, "### "+kind) {
			t.Errorf("%s has no entry in the table of %s, or its page is out of date", name, kindsFile)
		}
	}
}

// raisedKinds lists what a file puts into the field Kind of a status.Finding, in a literal or by an assignment to a
// variable that a literal has made. status is the file's name for that package.
func raisedKinds(s *source, status string) (kinds []ast.Expr) {
	isFinding := func(e ast.Expr) bool { return selected(e, status) == "Finding" }
	addField := func(e ast.Expr) {
		literal, ok := e.(*ast.CompositeLit)
		if !ok {
			return
		}
		for _, element := range literal.Elts {
			field, keyed := element.(*ast.KeyValueExpr)
			if !keyed || isName(field.Key, "Kind") {
				kinds = append(kinds, fieldValue(element))
			}
		}
	}

	variables := map[string]bool{}
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			clear(variables)
		case *ast.CompositeLit:
			if isFinding(n.Type) {
				addField(n)
			}
			if list, ok := n.Type.(*ast.ArrayType); ok && isFinding(list.Elt) {
				for _, element := range n.Elts {
					addField(element)
				}
			}
		case *ast.AssignStmt:
			for i := range min(len(n.Lhs), len(n.Rhs)) {
				literal, isLiteral := n.Rhs[i].(*ast.CompositeLit)
				if name, ok := n.Lhs[i].(*ast.Ident); ok && isLiteral && isFinding(literal.Type) {
					variables[name.Name] = true
				}
				for name := range variables {
					if selected(n.Lhs[i], name) == "Kind" {
						kinds = append(kinds, n.Rhs[i])
					}
				}
			}
		}
		return true
	})
	return kinds
}

func fieldValue(element ast.Expr) ast.Expr {
	if field, ok := element.(*ast.KeyValueExpr); ok {
		return field.Value
	}
	return element
}

func isName(e ast.Expr, name string) bool {
	ident, ok := e.(*ast.Ident)
	return ok && ident.Name == name
}

// selected is NAME if e is from.NAME, and empty otherwise.
func selected(e ast.Expr, from string) string {
	if selector, ok := e.(*ast.SelectorExpr); ok && isName(selector.X, from) {
		return selector.Sel.Name
	}
	return ""
}

// importName is what a file calls a package, or empty if it does not import it.
func importName(s *source, pkg string) string {
	for _, spec := range s.file.Imports {
		if spec.Path.Value != strconv.Quote(pkg) {
			continue
		}
		if spec.Name != nil {
			return spec.Name.Name
		}
		return pkg[strings.LastIndex(pkg, "/")+1:]
	}
	return ""
}

// stringConstants maps the names of a file's constants to their texts.
func stringConstants(s *source) map[string]string {
	all := map[string]string{}
	for _, d := range s.file.Decls {
		block, ok := d.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST {
			continue
		}
		for _, spec := range block.Specs {
			constant := spec.(*ast.ValueSpec)
			all[constant.Names[0].Name] = strings.Trim(constant.Values[0].(*ast.BasicLit).Value, `"`)
		}
	}
	return all
}
