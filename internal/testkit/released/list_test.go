package released

import (
	"fmt"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// printer writes what other packages can see of one package as Go declarations.
type printer struct {
	pkg     *types.Package
	body    strings.Builder
	imports map[string]bool
}

// declarations gives the exported names of a package, and the unexported types that they mention.
func declarations(pkg *types.Package) []byte {
	p := &printer{pkg: pkg, imports: map[string]bool{}}
	var hidden []types.Object
	for _, name := range pkg.Scope().Names() {
		o := pkg.Scope().Lookup(name)
		if _, isType := o.(*types.TypeName); o.Exported() {
			p.object(o)
		} else if isType {
			hidden = append(hidden, o)
		}
	}
	for {
		i := slices.IndexFunc(hidden, func(o types.Object) bool {
			// A name before a space and a type is that of a parameter.
			return regexp.MustCompile(`[ *\]\t(]` + o.Name() + `[\n,)\[]`).MatchString(p.body.String())
		})
		if i < 0 {
			break
		}
		p.object(hidden[i])
		hidden = slices.Delete(hidden, i, i+1)
	}
	head := "package " + pkg.Name() + "\n"
	for _, path := range slices.Sorted(maps.Keys(p.imports)) {
		head += fmt.Sprintf("import %q\n", path)
	}
	return []byte(head + p.body.String())
}

func (p *printer) qualify(other *types.Package) string {
	if other == p.pkg {
		return ""
	}
	p.imports[other.Path()] = true
	return other.Name()
}

func (p *printer) text(t types.Type) string { return types.TypeString(t, p.qualify) }

func (p *printer) object(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		typ := " " + p.text(o.Type())
		if strings.HasPrefix(typ, " untyped") {
			typ = ""
		}
		fmt.Fprintf(&p.body, "const %s%s = %s\n", o.Name(), typ, o.Val().ExactString())
	case *types.TypeName:
		if named, ok := o.Type().(*types.Named); ok && !o.IsAlias() {
			p.named(named)
			return
		}
		fmt.Fprintln(&p.body, types.ObjectString(o, p.qualify))
	default:
		fmt.Fprintln(&p.body, types.ObjectString(o, p.qualify))
	}
}

func (p *printer) named(t *types.Named) {
	if s, ok := t.Underlying().(*types.Struct); ok {
		fmt.Fprintf(&p.body, "type %s struct {\n", p.text(t))
		for f := range s.Fields() {
			if f.Embedded() {
				fmt.Fprintf(&p.body, "\t%s\n", p.text(f.Type()))
			} else if f.Exported() {
				fmt.Fprintf(&p.body, "\t%s %s\n", f.Name(), p.text(f.Type()))
			}
		}
		if !types.Comparable(s) {
			fmt.Fprintln(&p.body, "\t_ [0]func()")
		}
		fmt.Fprintln(&p.body, "}")
	} else {
		fmt.Fprintf(&p.body, "type %s %s\n", p.text(t), p.text(t.Underlying()))
	}
	for m := range t.Methods() {
		if m.Exported() {
			signature := strings.TrimPrefix(p.text(m.Type()), "func")
			fmt.Fprintf(&p.body, "func (%s) %s%s\n", p.text(m.Signature().Recv().Type()), m.Name(), signature)
		}
	}
}
