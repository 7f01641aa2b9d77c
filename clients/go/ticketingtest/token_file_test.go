//go:build unix

package ticketingtest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
)

// After entering a directory through a link, filepath.Abs gives ".." a different meaning than the system does.
func TestRelativeTokenFileIsReadAgainAfterChdir(t *testing.T) {
	token, rest, _ := strings.Cut(strings.TrimPrefix(Start(t, WithTLS()).URL(), "ticketings://"), "@")
	parent := t.TempDir()
	path := filepath.Join(parent, "token")
	link := filepath.Join(t.TempDir(), "current")
	check(t, os.WriteFile(path, []byte("an-outdated-token"), 0o600))
	check(t, os.Mkdir(filepath.Join(parent, "release"), 0o700))
	check(t, os.Symlink(filepath.Join(parent, "release"), link))

	t.Chdir(link)
	broker, err := ticketing.FromURL("ticketings://" + rest + "&token_file=../token")
	check(t, err)
	defer broker.Close()

	t.Chdir(t.TempDir())
	check(t, os.WriteFile(path, []byte(token), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	check(t, broker.Ready(ctx))
}
