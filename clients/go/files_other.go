//go:build !unix

package ticketing

// openNonblocking is no flag here, because only Unix has pipes that can replace a file.
const openNonblocking = 0
