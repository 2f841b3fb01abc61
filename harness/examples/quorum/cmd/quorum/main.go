// Command quorum runs one node of the store as a process.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"os"
	"strings"

	"example.com/quorum"
	"raftlab/node/storage/vfs"
)

func main() {
	self := flag.String("self", "", "address of this node")
	peers := flag.String("peers", "", "addresses of all nodes, separated by commas")
	data := flag.String("data", ".", "directory for the data")
	flag.Parse()
	if *self == "" || *peers == "" {
		log.Fatal("-self and -peers are required")
	}
	if err := os.Chdir(*data); err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", *self)
	if err != nil {
		log.Fatal(err)
	}
	config := quorum.Config{Self: *self, Peers: strings.Split(*peers, ","), Listener: listener, Dial: new(net.Dialer).DialContext, Disk: vfs.OS{}}
	log.Fatal(quorum.Run(context.Background(), config))
}
