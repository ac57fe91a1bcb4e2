package ringlock

import (
	"context"
	"slices"
)

// A standInRound has the participants that wait at one barrier. The stand-in's mutex protects it.
type standInRound struct {
	parties       int
	arrivals      []*standInArrival
	ended, broken bool
}

type standInArrival struct {
	client *Client
	value  string
	lost   bool
}

func (s *StandIn) passBarrier(ctx context.Context, c *Client, r *request) (*BarrierResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name := standInName{r.lockspace, r.name}
	if s.rounds[name] == nil {
		s.rounds[name] = &standInRound{parties: r.parties}
	}
	round := s.rounds[name]
	if round.parties != r.parties {
		return nil, &Error{"conflict", "the barrier has another number of parties; all participants must use the same one"}
	}
	own := &standInArrival{client: c, value: r.value}
	if round.arrivals = append(round.arrivals, own); len(round.arrivals) == round.parties {
		s.endRound(name, false)
	}
	err := s.await(ctx, r, func() bool { return round.ended })
	index := slices.Index(round.arrivals, own)
	switch {
	case err == ErrTimeout && len(round.arrivals) > 1:
		round.arrivals = slices.Delete(round.arrivals, index, index+1)
		return nil, err
	case err != nil:
		s.endRound(name, true)
		return nil, err
	case own.lost:
		return nil, errArrivalLost
	case round.broken:
		return nil, ErrBroken
	}
	result := &BarrierResult{Index: index}
	for _, arrival := range round.arrivals {
		result.Values = append(result.Values, arrival.value)
	}
	return result, nil
}

func (s *StandIn) endRound(name standInName, broken bool) {
	s.rounds[name].ended, s.rounds[name].broken = true, broken
	delete(s.rounds, name)
	s.announce()
}

// breakRounds ends the arrivals of clients that have lost their sessions.
func (s *StandIn) breakRounds(lost map[*Client]bool) {
	for name, round := range s.rounds {
		for _, arrival := range round.arrivals {
			if arrival.lost = lost[arrival.client]; arrival.lost && !round.ended {
				s.endRound(name, true)
			}
		}
	}
}
