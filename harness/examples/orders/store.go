package main

import (
	"bufio"
	"fmt"
	"log"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
)

// store answers each line with a line. Its journal has the lines that have changed something.
type store struct {
	mu        sync.Mutex
	journal   *os.File
	shipments map[string]int // by order
	queue     []string
}

func serveStore(path string) error {
	journal, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	s := &store{journal: journal, shipments: map[string]int{}}
	for lines := bufio.NewScanner(journal); lines.Scan(); {
		s.apply(lines.Text())
	}
	listener, err := net.Listen("tcp", ":7000")
	if err != nil {
		return err
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go s.serve(conn)
	}
}

func (s *store) serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		s.mu.Lock()
		if strings.Contains(lines.Text(), " ") { // questions have one word
			if _, err := fmt.Fprintln(s.journal, lines.Text()); err != nil {
				log.Fatal(err)
			}
		}
		answer := s.apply(lines.Text())
		s.mu.Unlock()
		fmt.Fprintln(conn, answer)
	}
}

func (s *store) apply(line string) (answer string) {
	verb, id, _ := strings.Cut(line, " ")
	switch _, known := s.shipments[id]; {
	case verb == "place" && !known:
		s.shipments[id], s.queue = 0, append(s.queue, id)
	case verb == "ship", verb == "ship-once" && s.shipments[id] == 0:
		s.shipments[id]++
	case verb == "remove":
		s.queue = slices.DeleteFunc(s.queue, func(queued string) bool { return queued == id })
	case verb == "next" && len(s.queue) > 0:
		return s.queue[0]
	case verb == "unshipped":
		return s.orders(func(shipments int) bool { return shipments == 0 })
	case verb == "twice":
		return s.orders(func(shipments int) bool { return shipments > 1 })
	}
	return ""
}

func (s *store) orders(with func(shipments int) bool) string {
	ids := slices.Sorted(maps.Keys(s.shipments))
	return strings.Join(slices.DeleteFunc(ids, func(id string) bool { return !with(s.shipments[id]) }), " ")
}
