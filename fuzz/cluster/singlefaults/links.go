package main

import (
	"context"
	"errors"
)

func (r *round) dropOneWay(ctx context.Context) error {
	r.mend = r.network.Restore
	return errors.Join(r.midWrite(ctx), r.network.Drop(r.victim, r.partner))
}

func (r *round) dropBothWays(ctx context.Context) error {
	return errors.Join(r.dropOneWay(ctx), r.network.Drop(r.partner, r.victim))
}

// isolate leaves the victim within reach of the clients.
func (r *round) isolate(ctx context.Context) error {
	return errors.Join(r.dropBothWays(ctx), r.network.Drop(r.victim, r.third), r.network.Drop(r.third, r.victim))
}
