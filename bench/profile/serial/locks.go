package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"strings"
)

// section is the lines of a function that run under a lock: from a Lock to the last Unlock before the next Lock, or to
// the function's end. It includes those calls, and so the spinning of whoever waits. A lock that a function takes for
// its caller is not followed.
type section struct {
	lock     string
	from, to int
}

// source finds the critical sections of files.
type source struct {
	root     fs.FS
	sections map[string][]section
}

func newSource(root fs.FS) *source { return &source{root, map[string][]section{}} }

// held lists the locks that the function around a line holds there.
func (s *source) held(file string, line int) (locks []string, err error) {
	if _, known := s.sections[file]; !known && strings.HasSuffix(file, ".go") {
		if err := s.parse(file); err != nil {
			return nil, err
		}
	}
	for _, c := range s.sections[file] {
		if c.from <= line && line <= c.to {
			locks = append(locks, c.lock)
		}
	}
	return locks, nil
}

func (s *source) parse(file string) error {
	text, err := fs.ReadFile(s.root, file)
	if err != nil {
		return err
	}
	set := token.NewFileSet()
	f, err := parser.ParseFile(set, file, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	s.sections[file] = nil
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok {
			s.sections[file] = append(s.sections[file], sectionsOf(set, f.Name.Name, fn)...)
		}
	}
	return nil
}

func sectionsOf(set *token.FileSet, pkg string, fn *ast.FuncDecl) (all []section) {
	latest := map[string]int{}
	ast.Inspect(fn, func(n ast.Node) bool {
		if call, ok := n.(*ast.SelectorExpr); ok {
			lock, line := pkg+"."+lockName(fn, call.X), set.Position(n.Pos()).Line
			switch i, locked := latest[lock]; {
			case call.Sel.Name == "Lock" || call.Sel.Name == "TryLock":
				latest[lock] = len(all)
				all = append(all, section{lock, line, set.Position(fn.End()).Line})
			case call.Sel.Name == "Unlock" && locked:
				all[i].to = line
			}
		}
		_, deferred := n.(*ast.DeferStmt)
		return !deferred
	})
	return all
}

// lockName replaces the receiver in an expression by its type.
func lockName(fn *ast.FuncDecl, lock ast.Expr) string {
	name := types.ExprString(lock)
	if fn.Recv != nil && len(fn.Recv.List[0].Names) > 0 {
		recv := fn.Recv.List[0]
		if field, ok := strings.CutPrefix(name, recv.Names[0].Name+"."); ok {
			return strings.TrimPrefix(types.ExprString(recv.Type), "*") + "." + field
		}
	}
	return name
}
