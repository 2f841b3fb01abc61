package main

import (
	"encoding/json"
	"fmt"
	"math"
)

// Maelstrom sends only small integers as keys and values, and many nodes accept nothing else. So the lab's key k7 becomes 7, and its value
// c3-17, the 17th of client 3, becomes 170003. No two texts may share a number, so any other text is refused.
const (
	keyFormat   = "k%d"
	valueFormat = "c%d-%d"
	clientsMax  = 10_000
)

func keyNumber(key string) (int, error) {
	var number int
	fmt.Sscanf(key, keyFormat, &number) // the comparison finds each error
	if fmt.Sprintf(keyFormat, number) != key {
		return 0, fmt.Errorf("the key %.40q has no number; this client serves only the workload registers", key)
	}
	return number, nil
}

func valueNumber(value string) (int, error) {
	var client, count int
	fmt.Sscanf(value, valueFormat, &client, &count) // the comparison finds each error
	number := count*clientsMax + client
	if valueText(number) != value {
		return 0, fmt.Errorf("the value %.40q has no number; this client serves only the workload registers, with value-size 0", value)
	}
	return number, nil
}

func valueText(number int) string {
	return fmt.Sprintf(valueFormat, number%clientsMax, number/clientsMax)
}

// valueOf returns the lab's value for one that a node has read. What no client can have written stays as it is, so that the lab reports it.
func valueOf(read json.RawMessage) any {
	var number *float64
	err := json.Unmarshal(read, &number)
	switch {
	case err == nil && number == nil: // Maelstrom's register holds null before its first write
		return nil
	case err == nil && *number == math.Trunc(*number):
		return valueText(int(*number))
	}
	return string(read)
}
