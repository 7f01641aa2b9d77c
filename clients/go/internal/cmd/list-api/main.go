// Command list-api prints the public API of the package in the current directory, as the compiler
// sees it. An entry is a line, so a compatible change only adds lines.
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
)

func main() {
	log.SetFlags(0)
	list := exec.Command("go", "list", "-export", "-f", "{{.ImportPath}} {{.Export}}", ".")
	list.Stderr = os.Stderr
	output, err := list.Output()
	if err != nil {
		log.Fatalf("go list: %v", err)
	}
	path, file, _ := strings.Cut(strings.TrimSpace(string(output)), " ")
	open := func(string) (io.ReadCloser, error) { return os.Open(file) }
	compiled, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range compiled.Scope().Names() {
		if token.IsExported(name) {
			printObject(compiled.Scope().Lookup(name))
		}
	}
}

func printObject(object types.Object) {
	switch object := object.(type) {
	case *types.Const:
		fmt.Printf("const %s %s = %s\n", object.Name(), text(object.Type()), object.Val().ExactString())
	case *types.Var:
		fmt.Printf("var %s %s\n", object.Name(), text(object.Type()))
	case *types.Func:
		fmt.Printf("func %s %s\n", object.Name(), text(object.Type()))
	case *types.TypeName:
		printType(object.Name(), object.Type())
	}
}

// printType prints an interface as one entry, because a new method breaks its implementations.
func printType(name string, named types.Type) {
	if structure, ok := named.Underlying().(*types.Struct); ok {
		fmt.Printf("type %s struct\n", name)
		for field := range structure.Fields() {
			if field.Exported() {
				fmt.Printf("type %s field %s %s\n", name, field.Name(), text(field.Type()))
			}
		}
	} else {
		fmt.Printf("type %s %s\n", name, text(named.Underlying()))
	}
	if types.Comparable(named) {
		fmt.Printf("type %s is comparable\n", name)
	}
	for prefix, receiver := range map[string]types.Type{"": named, "*": types.NewPointer(named)} {
		methods := types.NewMethodSet(receiver)
		for method := range methods.Methods() {
			if method.Obj().Exported() {
				fmt.Printf("type %s method (%s%s).%s %s\n", name, prefix, name, method.Obj().Name(), text(method.Type()))
			}
		}
	}
}

// text leaves out the names of parameters and results, which callers do not see.
func text(t types.Type) string {
	if f, ok := t.(*types.Signature); ok && f.TypeParams().Len() == 0 {
		t = types.NewSignatureType(nil, nil, nil, unnamed(f.Params()), unnamed(f.Results()), f.Variadic())
	}
	return types.TypeString(t, (*types.Package).Name)
}

func unnamed(tuple *types.Tuple) *types.Tuple {
	variables := make([]*types.Var, tuple.Len())
	for i := range variables {
		variables[i] = types.NewParam(token.NoPos, nil, "", tuple.At(i).Type())
	}
	return types.NewTuple(variables...)
}
