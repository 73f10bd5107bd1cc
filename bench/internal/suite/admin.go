package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// FromAdmin returns a page of the admin port at addr, such as /metrics.
func FromAdmin(ctx context.Context, addr, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity") // compression would cost the node more than the page

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}

	page, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %.200s", path, resp.Status, page)
	}
	return page, errors.Join(err, resp.Body.Close())
}
