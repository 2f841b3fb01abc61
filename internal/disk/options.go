//go:build linux

package disk

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/user"
	"strconv"
	"strings"
)

const usage = "usage: disk --back DIR --mount DIR --control SOCKET [--user USER[:GROUP]] [--forward] [--volume DIR]... [--spare PATH]... -- PROGRAM [ARGUMENTS]"

type options struct {
	back, mount, control string // paths of the real directory, the mount point, and the Unix socket for requests
	user                 string // as in a Dockerfile: NAME, ID, NAME:GROUP or ID:ID; empty for the current user
	uid, gid             int    // ids of user, or -1 if user is empty
	forward              bool   // pass signals on to the program
	program              []string
	// The disk takes the place of the volumes of a container. The spared paths are other mounts, which stay visible.
	volumes, spared []string
}

func parse(args []string) (options, error) {
	o := options{uid: -1, gid: -1}
	flags := flag.NewFlagSet("disk", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&o.back, "back", "", "")
	flags.StringVar(&o.mount, "mount", "", "")
	flags.StringVar(&o.control, "control", "", "")
	flags.StringVar(&o.user, "user", "", "")
	flags.BoolVar(&o.forward, "forward", false, "")
	flags.Func("volume", "", func(dir string) error { o.volumes = append(o.volumes, dir); return nil })
	flags.Func("spare", "", func(path string) error { o.spared = append(o.spared, path); return nil })
	err := flags.Parse(args)
	o.program = flags.Args()
	if err != nil || o.back == "" || o.mount == "" || o.control == "" || len(o.program) == 0 {
		return o, errors.New(usage)
	}
	if o.user != "" {
		o.uid, o.gid, err = identify(o.user)
	}
	return o, err
}

// identify returns the ids for the text of a USER instruction in a Dockerfile: `1000`, `1000:1000`, `etcd` or `etcd:etcd`. Without a
// group in the text, gid is the group of the user, or 0 if the user has no entry in /etc/passwd, as in Docker.
func identify(text string) (uid, gid int, err error) {
	name, group, _ := strings.Cut(text, ":")
	known, missing := user.Lookup(name)
	if missing != nil {
		known, missing = user.LookupId(name)
	}
	id := name
	if missing == nil {
		id = known.Uid
		gid, _ = strconv.Atoi(known.Gid)
	}
	if uid, err = strconv.Atoi(id); err != nil {
		return 0, 0, fmt.Errorf("disk: this machine or container has no user %q", name)
	}
	if group == "" {
		return uid, gid, nil
	}
	id = group
	if found, err := user.LookupGroup(group); err == nil {
		id = found.Gid
	}
	if gid, err = strconv.Atoi(id); err != nil {
		return 0, 0, fmt.Errorf("disk: this machine or container has no group %q", group)
	}
	return uid, gid, nil
}

// open creates the disk. If o.user is set, this user owns the root directory of the disk.
func (o options) open() (*Disk, error) {
	if len(o.volumes) > 0 {
		return o.openVolumes()
	}
	hidden, err := os.ReadDir(o.mount)
	if err != nil {
		return nil, err
	}
	if len(hidden) > 0 {
		return nil, fmt.Errorf("%s is not empty: the disk would hide %s", o.mount, hidden[0].Name())
	}
	d, err := Open(o.back)
	if err != nil || o.user == "" {
		return d, err
	}
	return d, os.Chown(d.Files(), o.uid, o.gid)
}
