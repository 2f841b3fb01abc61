// Package live tests the decoders with real clients and servers. The tests need the tag live, and the servers that the step protocols of
// `.ci/environments protocols` installs:
//
//	go test -tags live .            checks what the decoder says
//	go test -tags live . -update    also writes the transcripts that the quick tests of package protocol replay
package live
