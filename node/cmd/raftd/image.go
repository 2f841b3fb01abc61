package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

// volumeVariable is set by the Dockerfile, and names the volume of the image.
const volumeVariable = "RAFTD_IMAGE_VOLUME"

// useImageDefaults completes the command line in the container image, where any argument of docker run replaces the whole CMD. It replaces
// only defaults that cannot work there: a data directory in the root of the container, and an address on its loopback.
func (o *options) useImageDefaults(flags *flag.FlagSet) {
	volume := os.Getenv(volumeVariable)
	if volume == "" {
		return
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })

	workDir, _ := os.Getwd() // an unknown directory is not the root
	_, notMounted := os.Stat(dataParent)
	lacksData := !given["data"] && !given["snapshot"] && workDir == "/" && notMounted != nil
	if lacksData {
		o.data = volume
	}

	// In the network of the host, nodes on loopback do work, and must not open their ports.
	joinsRemote := o.join != "" && !slices.ContainsFunc(strings.Split(o.join, ","), onLoopback)
	startsAlone := o.join == "" && lacksData && !given["port"]
	lacksAddress := !given["host"] && !given["listen"]
	if lacksAddress && (joinsRemote || startsAlone) {
		o.listen = fmt.Sprintf(":%d", o.port)
		o.advertise = cmp.Or(o.advertise, hostnameWord+o.listen)
	}
}
