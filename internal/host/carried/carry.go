//go:build carry

package carried

import "embed"

// The pattern also matches linux.txt, which says why.
//
//go:embed linux*
var files embed.FS
