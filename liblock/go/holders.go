package ringlock

import (
	"context"
	"encoding/json"
	"io"
	"time"
)

// This is enough for 256 labels of 255 bytes, even if JSON escapes every byte.
const maxHoldersBytes = 512 << 10

// A Holder is a program that holds a lock.
type Holder struct {
	Token uint64
	// Shared is also true for the slot of a semaphore.
	Shared bool
	Label  string
	// Caller is empty unless the program uses HTTP.
	Caller string
	// Since is the time of the grant, to the second. It is zero if that is unknown.
	Since time.Time
}

// Holders returns up to 256 programs that hold the lock. The result may already be out of date, so
// use it only for display.
func (c *Client) Holders(ctx context.Context, name string) (holders []Holder, err error) {
	err = c.untilShutdown(ctx, func(ctx context.Context) (err error) {
		if c.standIn != nil {
			holders, _, err = c.standIn.holders(ctx, c, name)
			return err
		}
		return c.withFailover(ctx, time.Time{}, func(server *server, _ *outage) (err error) {
			holders, err = c.askHolders(ctx, server, name)
			c.servers.leaveAfter(server, err)
			return err
		})
	})
	return holders, err
}

func (c *Client) askHolders(ctx context.Context, server *server, name string) ([]Holder, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	body, err := c.get(ctx, server, "/v1/holders", name)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, maxHoldersBytes))
	if err != nil {
		return nil, err
	}
	var response struct {
		Holders []struct {
			Token               uint64 `json:",string"`
			Mode, Label, Caller string
			Since               int64
		}
	}
	if json.Unmarshal(text, &response) != nil || response.Holders == nil {
		return nil, errForeignReply
	}
	var holders []Holder
	for _, h := range response.Holders {
		holder := Holder{Token: h.Token, Shared: h.Mode != "exclusive", Label: h.Label, Caller: h.Caller}
		if h.Since != 0 {
			holder.Since = time.Unix(h.Since, 0)
		}
		holders = append(holders, holder)
	}
	return holders, nil
}
