// Package latticedb is a LatticeDB client: node discovery, load balancing and safe retries over pgx.
package latticedb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

var (
	// ErrOutcomeUnknown means that a write may or may not have committed. Check before repeating it.
	ErrOutcomeUnknown = errors.New("latticedb: the outcome of the transaction is unknown")
	// ErrUnavailable means that no node accepted a connection. The call had no effect.
	ErrUnavailable = errors.New("latticedb: no node is available")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("latticedb: the client is closed")
)

// Loopback addresses count only if the client reached this node by one. Through a tunnel they name other servers.
const membersQuery = `select sql_address, liveness = 'alive' and state in ('write', 'read') from pg_catalog.lattice_nodes
where liveness <> 'left' and sql_address is not null and (sql_address !~ '^(127\.|localhost:|\[::1?\]|0\.0\.0\.0:)'
or replace($1, 'localhost:', '127.0.0.1:') in (select sql_address from pg_catalog.lattice_nodes))`

// Options configures a Client. A zero field selects the default.
type Options struct {
	// MaxConnections limits the connections to each node. Default 10.
	MaxConnections int32
	// Retries limits the repeats of a call. Default 10; negative for none.
	Retries int
	// RefreshInterval is the time between reads of the node list. Default 5 s; negative to use only the seeds.
	RefreshInterval time.Duration
	// BreakerCooldown is how long a breaker first stays open. Default 1 s.
	BreakerCooldown time.Duration
}

// Client is a client of one cluster. It is safe for concurrent use.
type Client struct {
	config      *pgxpool.Config
	options     Options
	balancer    balancer
	nextRefresh atomic.Int64
	closed      atomic.Bool
}

// Connect reaches one of the hosts of a pgx connection string and discovers the other nodes.
func Connect(ctx context.Context, url string, options Options) (*Client, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.MaxConns = cmp.Or(options.MaxConnections, 10)
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, 5*time.Second)
	options.Retries = cmp.Or(options.Retries, 10)
	options.RefreshInterval = cmp.Or(options.RefreshInterval, 5*time.Second)
	c := &Client{config: config, options: options}
	c.balancer.cooldown = cmp.Or(options.BreakerCooldown, time.Second)
	for _, target := range targets(config) {
		address := net.JoinHostPort(target.Host, strconv.Itoa(int(target.Port)))
		if !slices.ContainsFunc(c.balancer.nodes, func(n *node) bool { return n.address == address }) {
			c.balancer.nodes = append(c.balancer.nodes, &node{address: address, seed: true, serving: true})
		}
	}
	if _, err := c.attempt(ctx, "BEGIN READ ONLY", true, func(pgx.Tx) error { return nil }); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Nodes returns the known nodes and the state of their circuit breakers.
func (c *Client) Nodes() []NodeStatus { return c.balancer.status() }

// Close waits for calls in flight and closes all connections.
func (c *Client) Close() {
	c.balancer.Lock()
	c.closed.Store(true)
	c.balancer.lastUse = time.Time{}
	nodes := slices.Clone(c.balancer.nodes)
	c.balancer.Unlock()
	for _, n := range nodes {
		if n.pool != nil {
			n.pool.Close()
		}
	}
}

// targets lists each host of a connection string once for each TLS setting that its sslmode tries.
func targets(config *pgxpool.Config) []*pgconn.FallbackConfig {
	first := config.ConnConfig
	return append([]*pgconn.FallbackConfig{{Host: first.Host, Port: first.Port, TLSConfig: first.TLSConfig}}, first.Fallbacks...)
}

func (c *Client) pool(n *node) (*pgxpool.Pool, error) {
	c.balancer.Lock()
	defer c.balancer.Unlock()
	if c.closed.Load() {
		return nil, ErrClosed
	}
	if n.pool != nil {
		return n.pool, nil
	}
	host, portText, err := net.SplitHostPort(n.address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, err
	}
	// The node gets the first seed's TLS settings, under its own name.
	config := c.config.Copy()
	conn := config.ConnConfig
	own := slices.DeleteFunc(targets(config), func(t *pgconn.FallbackConfig) bool { return t.Host != conn.Host || t.Port != conn.Port })
	for _, target := range own {
		target.Host, target.Port = host, uint16(port)
		if target.TLSConfig != nil {
			target.TLSConfig.ServerName = host
		}
	}
	conn.Host, conn.Port, conn.Fallbacks = host, uint16(port), own[1:]
	conn.DialFunc = c.balancer.dialer(n, conn.DialFunc)
	config.BeforeConnect = func(_ context.Context, next *pgx.ConnConfig) error {
		if !n.rejectsTokens.Load() {
			next.RuntimeParams["options"] = "-c lattice.commit_tokens=on " + next.RuntimeParams["options"]
		}
		return nil
	}
	n.pool, err = pgxpool.NewWithConfig(context.Background(), config)
	return n.pool, err
}

// acquireFrom goes without commit tokens if the server is a pooler such as PgBouncer, which rejects their option.
func acquireFrom(ctx context.Context, n *node, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	conn, err := pool.Acquire(ctx)
	if rejection, ok := errors.AsType[*pgconn.PgError](err); ok && rejection.Code == "08P01" {
		n.rejectsTokens.Store(true)
		return pool.Acquire(ctx)
	}
	return conn, err
}

// acquire tries each usable node once.
func (c *Client) acquire(ctx context.Context) (*node, *pgxpool.Conn, error) {
	var tried []*node
	cause := errors.New("all circuit breakers are open")
	for n := c.balancer.pick(nil); n != nil; n = c.balancer.pick(tried) {
		pool, err := c.pool(n)
		if err == nil {
			var conn *pgxpool.Conn
			attempt, cancel := ctx, func() {}
			// A silent address must not use up the deadline, or no other node would ever be tried.
			deadline, bounded := ctx.Deadline()
			if stat := pool.Stat(); bounded && stat.AcquiredConns() == 0 && c.balancer.hasOther(n, tried) {
				attempt, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
			}
			conn, err = acquireFrom(attempt, n, pool)
			cancel()
			if err == nil {
				return n, conn, nil
			}
		}
		if ctx.Err() != nil || c.closed.Load() {
			c.balancer.abandon(n)
			return nil, nil, err
		}
		c.balancer.release(n, true)
		tried, cause = append(tried, n), err
	}
	return nil, nil, fmt.Errorf("%w: %w", ErrUnavailable, cause)
}

// discover refreshes the node list if that is due. After an error, the known nodes stay.
func (c *Client) discover(ctx context.Context, n *node, conn *pgxpool.Conn) {
	due, now, interval := c.nextRefresh.Load(), time.Now(), c.options.RefreshInterval
	if interval < 0 || now.UnixNano() < due || !c.nextRefresh.CompareAndSwap(due, now.Add(interval).UnixNano()) {
		return
	}
	members := map[string]bool{}
	var address string
	var serving bool
	rows, _ := conn.Query(ctx, membersQuery, n.address) // ForEachRow returns the error.
	_, err := pgx.ForEachRow(rows, []any{&address, &serving}, func() error {
		members[address] = serving
		return nil
	})
	if err == nil && len(members) > 0 {
		c.balancer.update(members)
	}
}
