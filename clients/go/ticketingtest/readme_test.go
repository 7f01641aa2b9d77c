package ticketingtest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ticketing.example/ticketing-client"
	"ticketing.example/ticketing-client/ticketingtest"
)

// overrun is work that lasts until a rival has the key. Locks are not re-entrant, so the same broker can be the rival.
const overrun = `rival, err := broker.Acquire(ctx, ticket.Key(), ticketing.AcquireOptions{Wait: time.Minute, Lease: time.Minute})
	fmt.Println("the rival has the key:", err == nil && rival.Token() > ticket.Token())`

// readmeProgram returns the README's code block that contains text, with a short lease.
func readmeProgram(t *testing.T, text string) string {
	t.Helper()
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, block := range strings.Split(string(readme), "```go\n")[1:] {
		if program, _, _ := strings.Cut(block, "```"); strings.Contains(program, text) {
			return strings.Replace(program, "Lease: 30 *", "Lease: 2 *", 1)
		}
	}
	t.Fatalf("no program contains %q", text)
	return ""
}

func TestTheFirstProgramOfTheReadmeFailsAfterAnOverrun(t *testing.T) {
	expectOverrun(t, readmeProgram(t, "holding order-1234"))
}

func TestTheLongHoldOfTheReadmeFailsAfterAnOverrunInItsLastStep(t *testing.T) {
	shorten := strings.NewReplacer("2 * time.Hour", "3 * time.Second", "step := range 3", "range 1")
	expectOverrun(t, shorten.Replace(readmeProgram(t, "nightly-import")))
}

// expectOverrun runs a program with overrun as its work, and checks that it fails with ErrLeaseEnded.
func expectOverrun(t *testing.T, program string) {
	t.Helper()
	program = regexp.MustCompile(`fmt\.Println\(.*with fencing token.*`).ReplaceAllLiteralString(program, overrun)
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}

	command := exec.Command("go", "run", file)
	command.Env = append(os.Environ(), "TICKETING_URL="+ticketingtest.Start(t, ticketingtest.WithLongHolds()).URL())
	output, err := command.CombinedOutput()

	if !strings.Contains(string(output), "the rival has the key: true") {
		t.Fatalf("the work did not outlast its lease: %v\n%s", err, output)
	}
	if err == nil || !strings.Contains(string(output), ticketing.ErrLeaseEnded.Error()) {
		t.Fatalf("the program hid the overrun: %v\n%s", err, output)
	}
}
