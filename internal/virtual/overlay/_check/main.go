// This program prints what depends on the scheduler, on random numbers, on addresses and on the clock. With the overlay, it must print the same
// each time, whatever the garbage collector does.
package main

import (
	"crypto/rand"
	"fmt"
	"hash/fnv"
	mathrand "math/rand/v2"
	"sync"
	"time"
	"weak"
)

func main() {
	var (
		mu       sync.Mutex
		all      sync.WaitGroup
		pool     = sync.Pool{New: func() any { return new(int) }}
		seen     = fnv.New64()
		pointers = map[*[]byte]int{}
		boxed    = map[any]int{}
		words    = map[string]int{}
		cached   []weak.Pointer[[64]int]
		a, b     = make(chan int, 1000), make(chan int, 1000)
	)
	began := time.Now()
	for worker := range 20 {
		all.Go(func() {
			for range 20 {
				garbage := make([]byte, mathrand.IntN(100_000))
				a <- 1
				b <- 2
				var chosen int
				select {
				case chosen = <-a:
				case chosen = <-b:
				}
				select {
				case <-time.After(time.Minute):
				case <-time.After(time.Minute):
					chosen += 2
				}
				used := pool.Get().(*int)
				*used++
				mu.Lock()
				time.Sleep(time.Millisecond) // the clock must advance while others wait for the lock
				pointers[&garbage], boxed[&garbage], words[rand.Text()] = worker, worker, worker
				fmt.Fprint(seen, worker, chosen, *used)
				cached, garbage = append(cached, weak.Make(new([64]int))), nil
				mu.Unlock()
				pool.Put(used)
			}
		})
	}
	all.Wait()
	for key, n := range pointers {
		if _, found := pointers[key]; !found {
			panic("a map hashes a pointer in two ways")
		}
		fmt.Fprint(seen, n)
	}
	for _, n := range boxed {
		fmt.Fprint(seen, n)
	}
	for word := range words {
		fmt.Fprint(seen, word)
	}
	for _, p := range cached {
		fmt.Fprint(seen, p.Value() == nil)
	}
	fmt.Println(time.Since(began).Round(time.Minute), seen.Sum64())
}
