package broker

// FranzGo is that of api.Caller.
func (c *conn) FranzGo() bool { return c.software == "kgo" }
