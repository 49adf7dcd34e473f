// Checks the history.edn files of raft-chaos with Porcupine. FORMATS.md describes them.
//
// Exit status: 0 all are linearizable; 1 one is not, or is undecided; 2 one cannot be read.
package main

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// A call needs its register to hold `before`, and leaves `after` there; either may be empty.
type call struct {
	before, after string
	isUnknown     bool
}

var register = porcupine.Model{
	Init: func() any { return "nil" },
	Step: func(state, input, _ any) (bool, any) {
		c := input.(call)
		if c.before != "" && c.before != state {
			return c.isUnknown, state
		}
		if c.after == "" {
			return true, state
		}
		return true, c.after
	},
}

var event = regexp.MustCompile(`^\{:index \d+, :time \d+, :process (\d+), ` +
	`:type :(invoke|ok|fail|info), :f :(read|write|cas), :value \[(\d+) (?:\[(\w+) )?(\w+)\]?\]\}$`)

// read returns the operations of each register, with line numbers as their times.
func read(path string) (map[string][]porcupine.Operation, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	type invocation struct {
		key  string
		line int64
		call call
	}
	registers, open, seen := map[string][]porcupine.Operation{}, map[string]invocation{}, map[string]bool{}
	for number, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		fields := event.FindStringSubmatch(line)
		if fields == nil {
			return nil, fmt.Errorf("%s:%d: not an operation", path, number+1)
		}
		process, kind, key, c := fields[1], fields[2], fields[4], call{before: fields[5], after: fields[6]}
		if fields[3] == "read" {
			c = call{before: c.after}
		}
		seen[c.before] = true
		start, isOpen := open[process]
		if isOpen == (kind == "invoke") {
			return nil, fmt.Errorf("%s:%d: unexpected :%s of process %s", path, number+1, kind, process)
		}
		switch kind {
		case "invoke":
			open[process] = invocation{key, int64(number), c}
		case "ok":
			registers[key] = append(registers[key], porcupine.Operation{Input: c, Call: start.line, Return: int64(number)})
			delete(open, process)
		case "fail":
			delete(open, process)
		}
	}
	// What is still open may take effect at any later time, or never. If no call read or expected its
	// value, "never" explains as much, and leaving it out halves the search.
	for _, start := range open {
		if start.call.after != "" && seen[start.call.after] {
			start.call.isUnknown = true
			registers[start.key] = append(registers[start.key],
				porcupine.Operation{Input: start.call, Call: start.line, Return: math.MaxInt64})
		}
	}
	return registers, nil
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: go run . HISTORY.edn...")
		os.Exit(2)
	}
	status := 0
	for _, path := range os.Args[1:] {
		registers, err := read(path)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}
		accepted := 0
		for key, operations := range registers {
			if result := porcupine.CheckOperationsTimeout(register, operations, time.Minute); result == porcupine.Ok {
				accepted++
			} else {
				fmt.Printf("%s: register %s: %s\n", path, key, result)
				status = 1
			}
		}
		fmt.Printf("%s: %d of %d registers are linearizable\n", path, accepted, len(registers))
	}
	os.Exit(status)
}
