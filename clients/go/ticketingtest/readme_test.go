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
const overrun = `rival, err := broker.Acquire(ctx, "order-1234", ticketing.AcquireOptions{Wait: time.Minute, Lease: time.Minute})
	fmt.Println("the rival has the key:", err == nil && rival.Token() > ticket.Token())`

func TestTheFirstProgramOfTheReadmeFailsAfterAnOverrun(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}

	_, program, _ := strings.Cut(string(readme), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	program = strings.Replace(program, "Lease: 30 *", "Lease: 2 *", 1)
	program = regexp.MustCompile(`fmt\.Println\("holding .*`).ReplaceAllLiteralString(program, overrun)
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}

	command := exec.Command("go", "run", file)
	command.Env = append(os.Environ(), "TICKETING_URL="+ticketingtest.Start(t).URL())
	output, err := command.CombinedOutput()

	if !strings.Contains(string(output), "the rival has the key: true") {
		t.Fatalf("the work did not outlast its lease: %v\n%s", err, output)
	}
	if err == nil || !strings.Contains(string(output), ticketing.ErrLeaseEnded.Error()) {
		t.Fatalf("the program hid the overrun: %v\n%s", err, output)
	}
}
