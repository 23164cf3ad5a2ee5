package latticedb

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// The seed refuses connections, so reaching it ends the call with ErrUnavailable instead of the deadline's error.
func TestSilentAddressLeavesTimeForTheSeed(t *testing.T) {
	listen := func() net.Listener {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return listener
	}
	silent, seed := listen(), listen()
	defer silent.Close()
	seed.Close()
	config, err := pgxpool.ParseConfig("postgres://lattice@" + seed.Addr().String() + "/lattice?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	client := &Client{config: config}
	client.balancer.nodes = []*node{{address: silent.Addr().String(), serving: true}, {address: seed.Addr().String(), seed: true}}
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	if _, _, err := client.acquire(ctx); !errors.Is(err, ErrUnavailable) || client.balancer.nodes[1].failures != 1 {
		t.Fatalf("the seed was not tried: %v", err)
	}
}
