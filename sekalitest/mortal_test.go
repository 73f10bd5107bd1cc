package sekalitest_test

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

// connectMortal returns a DB, and a function that ends it as the death of its process would. Close alone would abort
// its transactions.
func connectMortal(ctx context.Context, b *sekalitest.Broker, log *slog.Logger) (_ *sekali.DB, die func() error,
	_ error) {
	var mu sync.Mutex
	var conns []net.Conn
	dead := false

	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := b.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}

		mu.Lock()
		defer mu.Unlock()
		if dead {
			_ = conn.Close() // nothing was sent on it
			return nil, sekali.ErrClosed
		}
		conns = append(conns, conn)
		return conn, nil
	}

	db, err := sekali.Connect(front.WithDial(ctx, dial), b.Addrs(), sekali.ConnectOptions{Log: log})
	return db, func() error {
		mu.Lock()
		dead = true
		for _, conn := range conns {
			_ = conn.Close() // the DB may have closed it already
		}
		mu.Unlock()

		return db.Close()
	}, err
}
