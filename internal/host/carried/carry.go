//go:build carry

package carried

import "embed"

//go:embed linux
var files embed.FS
