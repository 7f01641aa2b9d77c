// Command peer takes locks with bsm/redislock. Its contract is conformance/DRIVER.md.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

const retryPause = time.Millisecond

func main() {
	options := &redis.Options{Addr: "127.0.0.1:" + os.Args[1]}
	if len(os.Args) > 2 {
		options.TLSConfig = trusting(os.Args[2])
	}
	locker := redislock.New(redis.NewClient(options))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var tag, keys string
		var callers, count int
		if _, err := fmt.Sscanf(lines.Text(), "pairs %s %d %d %s", &tag, &callers, &count, &keys); err != nil {
			log.Fatal(err)
		}
		var waits []int64
		if keys == "shared" {
			waits = make([]int64, count)
		}
		began := time.Now()
		var group sync.WaitGroup
		for caller := range callers {
			group.Go(func() { run(locker, caller, callers, count, waits) })
		}
		group.Wait()
		elapsed := time.Since(began).Nanoseconds()
		list := strings.ReplaceAll(strings.Trim(fmt.Sprint(waits), "[]"), " ", ",")
		fmt.Printf("%s nanoseconds=%d waits=%s\n", tag, elapsed, list)
	}
}

// trusting returns the TLS settings for a CA file.
func trusting(caFile string) *tls.Config {
	pem, err := os.ReadFile(caFile)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		log.Fatalf("%s has no certificate", caFile)
	}
	return &tls.Config{RootCAs: roots}
}

// run makes one caller's pairs. With waits, all callers share one key.
func run(locker *redislock.Client, caller, callers, count int, waits []int64) {
	key := "bench" + strconv.Itoa(caller)
	if waits != nil {
		key = "bench0"
	}
	options := &redislock.Options{RetryStrategy: redislock.LinearBackoff(retryPause)}
	for pair := caller; pair < count; pair += callers {
		asked := time.Now()
		lock, err := locker.Obtain(context.Background(), key, 30*time.Second, options)
		if waits != nil {
			waits[pair] = time.Since(asked).Nanoseconds()
		}
		if err == nil {
			err = lock.Release(context.Background())
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}
