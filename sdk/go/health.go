package latticedb

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	checkInterval   = 250 * time.Millisecond
	silenceLimit    = 1500 * time.Millisecond
	idleLimit       = 5 * time.Second
	unsupportedRest = 10 * time.Minute
	nearLimit       = 15 * time.Millisecond
	distanceSamples = 8
)

// The responses to a health check. Zero is an unknown condition.
const (
	well        = 'W'
	shedding    = 'S'
	unavailable = 'U'
)

var healthRequest = []byte{0, 0, 0, 8, 0x04, 0xd2, 0x48, 0x91}

// health is what the checks have found out about a node.
type health struct {
	watched   bool
	condition byte
	samples   int
	quickest  time.Duration
	// life ends when the client leaves the node, and all its connections with it.
	life  context.Context
	leave context.CancelFunc
}

// rank orders the nodes for new calls. A healthy node in another region is better than a sick one nearby.
func (b *balancer) rank(n *node) int {
	rank := 0
	if n.samples >= distanceSamples && n.quickest > b.nearest+nearLimit {
		rank++
	}
	if !n.serving {
		rank += 2
	}
	switch n.condition {
	case shedding:
		rank += 4
	case unavailable:
		rank += 8
	}
	return rank
}

// watch checks a node on a connection of its own, for as long as the client is in use.
func (b *balancer) watch(n *node) {
	var conn net.Conn
	for condition, took := byte(0), time.Duration(0); took == 0 || b.note(n, condition, took); {
		if took > 0 {
			time.Sleep(checkInterval)
		}
		start, response := time.Now(), []byte{0}
		var err error
		if conn == nil {
			conn, err = net.DialTimeout("tcp", n.address, silenceLimit)
		}
		if err == nil {
			_ = conn.SetDeadline(time.Now().Add(silenceLimit)) // The read reports a broken connection.
			_, _ = conn.Write(healthRequest)
			_, err = io.ReadFull(conn, response)
		}
		condition, took = response[0], max(1, time.Since(start))
		if condition == well || condition == shedding || condition == unavailable {
			continue
		}
		if conn != nil {
			conn.Close()
		}
		conn, condition = nil, 0
		if err == nil {
			// It is a server without health checks.
			time.AfterFunc(unsupportedRest, func() {
				b.Lock()
				defer b.Unlock()
				n.watched = false
			})
			b.note(n, 0, took)
			return
		} else if failure, ok := errors.AsType[net.Error](err); (ok && failure.Timeout()) || errors.Is(err, syscall.EHOSTUNREACH) {
			condition = unavailable
		}
	}
	if conn != nil {
		conn.Close()
	}
}

// note records a check, and reports whether the checks go on.
func (b *balancer) note(n *node, condition byte, took time.Duration) bool {
	b.Lock()
	defer b.Unlock()
	n.condition = condition
	if condition == well {
		if n.samples++; n.samples == 1 || took < n.quickest {
			n.quickest = took
		}
		if b.nearest == 0 || took < b.nearest {
			b.nearest = took
		}
	}
	if n.life != nil && b.hasLeft(n) {
		n.leave()
		n.life = nil
	}
	inUse := time.Since(b.lastUse) < idleLimit || slices.ContainsFunc(b.nodes, func(o *node) bool { return o.active > 0 })
	n.watched = inUse && slices.Contains(b.nodes, n)
	return n.watched
}

func (b *balancer) hasLeft(n *node) bool {
	return n.condition == unavailable && slices.ContainsFunc(b.nodes, func(o *node) bool { return o.condition == well })
}

type watchedConn struct {
	net.Conn
	stop func() bool
}

func (c watchedConn) Close() error {
	c.stop()
	return c.Conn.Close()
}

// dialer makes connections that end when the client leaves the node.
func (b *balancer) dialer(n *node, dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		b.Lock()
		if n.life == nil {
			n.life, n.leave = context.WithCancel(context.Background())
		}
		life := n.life
		isLeft := b.hasLeft(n)
		b.Unlock()
		if isLeft {
			return nil, errors.New("the node is silent or unavailable")
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, context.AfterFunc(life, func() { conn.Close() })}, nil
	}
}
