package ringlock

import (
	"fmt"
	"slices"
	"strconv"
)

const (
	maxBatchOperations = 64
	maxBatchWithValues = 32
	maxBatchBytes      = 32768
	maxOperationBytes  = 2*(maxNameBytes+maxLockspaceBytes) + 6*maxValueBytes + 200
)

type operation string

const (
	opLock     operation = "lock"
	opCampaign operation = "campaign"
	opArrive   operation = "arrive"
	opKeep     operation = "keep"
	opWithdraw operation = "withdraw"
	opRelease  operation = "release"
)

// hasValue is true for the operations that start a candidacy or an arrival.
func (op operation) hasValue() bool {
	return op == opCampaign || op == opArrive
}

// A result is the answer to an operation, or an event.
type result struct {
	Number  uint64 `json:"number"`
	Lock    uint64 `json:"lock"`
	State   string `json:"state"`
	Token   uint64 `json:"token,string"`
	Wanted  bool   `json:"wanted"`
	Error   string `json:"error"`
	Message string `json:"message"`
	Reason  string `json:"reason"`
}

// A batch encodes the operations of one request.
type batch struct {
	body      []byte
	entries   []batchEntry
	hasValues bool
}

// A batchEntry records what was sent, because the ticket may move on before the result arrives.
type batchEntry struct {
	ticket    *ticket
	operation operation
}

func (b *batch) begin(acknowledged uint64) {
	b.body, b.entries, b.hasValues = b.body[:0], b.entries[:0], false
	b.number(`{"acknowledged":`, acknowledged)
	b.literal(`,"operations":[`)
}

func (b *batch) hasRoom(op operation) bool {
	if (b.hasValues || op.hasValue()) && len(b.entries) >= maxBatchWithValues {
		return false
	}
	return len(b.entries) < maxBatchOperations && len(b.body)+maxOperationBytes <= maxBatchBytes
}

func (b *batch) add(t *ticket) {
	if len(b.entries) > 0 {
		b.literal(",")
	}
	b.entries = append(b.entries, batchEntry{t, t.operation})
	b.text(`{"op":`, string(t.operation))
	b.number(`,"lock":`, t.number)
	switch t.operation {
	case opLock:
		b.arguments(t.request)
	case opCampaign, opArrive:
		b.hasValues = true
		b.arguments(t.request)
		b.text(`,"value":`, t.request.value)
	case opKeep:
		b.number(`,"at_least_ms":`, uint64(wholeMilliseconds(t.request.atLeast)))
	case opRelease:
		if t.lost {
			b.literal(`,"lost":true`)
		}
	}
	b.literal("}")
}

func (b *batch) arguments(r *request) {
	b.text(`,"name":`, r.name)
	if r.lockspace != defaultLockspace {
		b.text(`,"lockspace":`, r.lockspace)
	}
	if r.shared {
		b.literal(`,"mode":"shared"`)
	}
	if r.slots != 0 {
		b.number(`,"slots":`, uint64(r.slots))
	}
	if r.parties != 0 {
		b.number(`,"parties":`, uint64(r.parties))
	}
	if r.isTry() {
		b.literal(`,"try":true`)
	}
	if r.kind == kindOnce {
		b.literal(`,"once":true`)
	}
	if r.notify && r.kind != kindBarrier {
		b.literal(`,"notify":true`)
	}
}

func (b *batch) end() {
	b.literal("]}")
}

func (b *batch) literal(text string) {
	b.body = append(b.body, text...)
}

func (b *batch) number(key string, value uint64) {
	b.body = strconv.AppendUint(append(b.body, key...), value, 10)
}

// text needs valid UTF-8.
func (b *batch) text(key, value string) {
	b.body = append(append(b.body, key...), '"')
	for _, c := range []byte(value) {
		switch {
		case c < ' ':
			b.body = fmt.Appendf(b.body, `\u%04x`, c)
		case c == '"' || c == '\\':
			b.body = append(b.body, '\\', c)
		default:
			b.body = append(b.body, c)
		}
	}
	b.body = append(b.body, '"')
}

// route asks for a minimum hold to be reported in an event, so that no later batch waits for a disk.
func (b *batch) route() string {
	if slices.ContainsFunc(b.entries, func(e batchEntry) bool { return e.operation == opKeep }) {
		return "/operations?keep=async"
	}
	return "/operations"
}

func (b *batch) isAnsweredBy(results []result) bool {
	if len(results) != len(b.entries) {
		return false
	}
	for i, r := range results {
		if r.Lock != b.entries[i].ticket.number || r.State == "" && r.Error == "" {
			return false
		}
	}
	return true
}
