// Command register_checker decides whether the history of a register is linearizable.
//
// It reads one operation as JSON from each line of its standard input. The exit code is 0 if the
// history is linearizable, 1 if it is not, and 2 if it is invalid or the search takes too long.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

const searchTimeMax = time.Minute

// An operation returns the register's Previous value, and swaps it for the unique Value if it is the
// Expected one. Without a Value, it only reads. One that is not confirmed has no result, and may
// take effect at any time after its call, or never.
//
// Swaps are conditional because an unconfirmed one would otherwise explain any loss before it.
type operation struct {
	Call      int64
	Return    int64
	Value     string
	Expected  string
	Previous  string
	Confirmed bool
}

var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		isLegal := op.Previous == state
		if op.Value == "" || op.Expected != state {
			return isLegal, state
		}
		return isLegal, op.Value
	},
}

func read(input io.Reader) ([]operation, error) {
	var all []operation
	decoder := json.NewDecoder(input)
	decoder.DisallowUnknownFields()
	for {
		var op operation
		if err := decoder.Decode(&op); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		all = append(all, op)
	}
}

// historyOf omits the unconfirmed operations on which no result depends. They can always be ordered
// last, and each would double the search. The others must have found the expected value.
func historyOf(all []operation) []porcupine.Operation {
	expected := map[string]string{}
	for _, op := range all {
		expected[op.Value] = op.Expected
	}
	seen := map[string]bool{}
	for _, op := range all {
		for value := op.Previous; op.Confirmed && value != "" && !seen[value]; value = expected[value] {
			seen[value] = true
		}
	}
	var history []porcupine.Operation
	for _, op := range all {
		if op.Confirmed {
			history = append(history, porcupine.Operation{Input: op, Call: op.Call, Return: op.Return})
		} else if seen[op.Value] {
			op.Previous = op.Expected
			history = append(history, porcupine.Operation{Input: op, Call: op.Call, Return: math.MaxInt64})
		}
	}
	return history
}

func main() {
	all, err := read(os.Stdin)
	if err != nil {
		fmt.Fprintln(os.Stderr, "register_checker: the history is invalid:", err)
		os.Exit(2)
	}
	switch porcupine.CheckOperationsTimeout(register, historyOf(all), searchTimeMax) {
	case porcupine.Ok:
		fmt.Println("linearizable")
	case porcupine.Illegal:
		fmt.Println("not linearizable")
		os.Exit(1)
	default:
		fmt.Fprintln(os.Stderr, "register_checker: the search did not finish within", searchTimeMax)
		os.Exit(2)
	}
}
