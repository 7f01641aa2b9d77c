package wire_test

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// The vectors include a proof without a token. Go reads the FIPS mode at startup, so they run in a new process.
func TestProofsAreTheSameInStrictFIPSMode(t *testing.T) {
	child := exec.Command(os.Args[0], "-test.v", "-test.run=^TestProofVectors$")
	child.Env = append(os.Environ(), "GODEBUG=fips140=only")

	output, err := child.CombinedOutput()
	if err != nil || !bytes.Contains(output, []byte("--- PASS: TestProofVectors")) {
		t.Fatalf("%v\n%s", err, output)
	}
}
