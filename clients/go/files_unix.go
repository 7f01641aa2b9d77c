//go:build unix

package ticketing

import "syscall"

const openNonblocking = syscall.O_NONBLOCK
