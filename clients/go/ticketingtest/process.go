package ticketingtest

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	// startMax is how long the server may take to print its URL.
	startMax = 30 * time.Second
	// stopMax is how long the server may take to exit before it is killed.
	stopMax = 5 * time.Second
	// outputSizeBytesMax limits how much is kept of the server's first line of output and of its standard error.
	outputSizeBytesMax = 64 << 10

	urlPrefix = "TICKETING_URL="
	remedy    = "install it with `cargo install --locked --path crates/server` in a clone of Ticketing, " +
		"put it on the PATH, or pass its path to WithProgram"
)

// run starts the server and waits until it prints its URL. The returned function stops the server and waits for
// it to exit.
func run(s settings, arguments []string) (url string, stop func(), err error) {
	running, cancel := context.WithCancel(context.Background())
	command := exec.CommandContext(running, s.program, arguments...)
	first := &firstLine{complete: make(chan struct{})}
	log := &tail{}
	command.Stdout = first
	command.Stderr = log
	command.WaitDelay = s.stopMax

	input, err := command.StdinPipe()
	if err == nil {
		command.Cancel = func() error {
			input.Close()
			return command.Process.Signal(syscall.SIGTERM) // This fails on Windows, where closing stdin is enough.
		}
		err = command.Start()
	}
	if err != nil {
		cancel()
		return "", nil, fmt.Errorf("%s cannot be started (%w); %s", s.program, err, remedy)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		command.Wait() // ProcessState has the result.
	}()
	stop = func() {
		cancel()
		<-ended
	}

	limit := time.NewTimer(s.startMax)
	defer limit.Stop()
	var fault string
	select {
	case <-first.complete:
		if url, ok := strings.CutPrefix(string(first.line), urlPrefix); ok {
			return strings.TrimSpace(url), stop, nil
		}
		fault = "printed another first line than " + urlPrefix
	case <-ended:
		fault = fmt.Sprintf("ended (%v)", command.ProcessState)
	case <-limit.C:
		fault = fmt.Sprintf("was not ready after %v", s.startMax)
	}

	stop()
	return "", nil, fmt.Errorf("`%s dev` %s; its standard error:\n%s", s.program, fault, log.bytes)
}

// firstLine is an io.Writer that keeps the first line and discards the rest.
type firstLine struct {
	line       []byte
	isComplete bool
	complete   chan struct{}
}

func (f *firstLine) Write(data []byte) (int, error) {
	if !f.isComplete {
		part, _, hasEnd := bytes.Cut(data, []byte("\n"))
		f.line = append(f.line, part...)
		if f.isComplete = hasEnd || len(f.line) > outputSizeBytesMax; f.isComplete {
			close(f.complete)
		}
	}
	return len(data), nil
}

// tail is an io.Writer that keeps the last outputSizeBytesMax bytes.
type tail struct{ bytes []byte }

func (t *tail) Write(data []byte) (int, error) {
	t.bytes = append(t.bytes, data...)
	t.bytes = t.bytes[max(0, len(t.bytes)-outputSizeBytesMax):]
	return len(data), nil
}
