// Histories checks with Porcupine that what the clients of a chaos run have seen is linearizable.
//
//	histories FILE
//
// history.go has the format of the file. After a violation, FILE.html shows the calls around it.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/anishathalye/porcupine"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: histories FILE")
		os.Exit(2)
	}
	if err := checkFile(os.Args[1]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

func checkFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	calls, err := readHistory(file)
	if err != nil {
		return err
	}
	err = check(calls, pieceGrantCountMax)
	if found, ok := errors.AsType[*violation](err); ok {
		return errors.Join(err, porcupine.VisualizePath(found.model, found.info, path+".html"))
	}
	return err
}
