// The program late is a correct service that has no collector for its traces. It says so from 20 s after its start, with or without faults.
package main

import (
	"log"
	"time"
)

func main() {
	time.Sleep(20 * time.Second)
	for range time.Tick(time.Second) {
		log.Print("WARN failed to export spans")
	}
}
