package wire

import _ "embed"

// Source is the file that a program in virtual time compiles too. Package overlay adds it to the standard library.
//
//go:embed wire.go
var Source []byte
