// Command asserting writes assertions with the SDK of Antithesis, and then replaces itself by the program that the variable
// PROGRAM names. If the variable VIOLATED names a directory that does not exist, the command creates it, and violates an assertion.
package main

import (
	"log"
	"os"
	"syscall"

	"github.com/antithesishq/antithesis-sdk-go/assert"
)

func main() {
	// The SDKs for some languages empty the file when a process starts.
	_ = os.Truncate(os.Getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), 0)
	violated := os.Mkdir(os.Getenv("VIOLATED"), 0o755) == nil
	assert.Always(!violated, "the node has a program", nil)
	assert.Sometimes(true, "the node starts", nil)
	assert.Sometimes(false, "the moon is full", nil)
	log.Fatal(syscall.Exec(os.Getenv("PROGRAM"), append([]string{os.Getenv("PROGRAM")}, os.Args[1:]...), os.Environ()))
}
