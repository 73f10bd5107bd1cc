package produce

import (
	"cmp"
	"fmt"
)

const idHeaderDefault = "message-id"

// idHeader returns the header in which the topic expects message ids. A topic that would ignore them is an error: the
// user counts on being able to send the input again.
func (p *producer) idHeader() (string, error) {
	switch l := &p.limits; {
	case p.leaders == nil:
		return "", fmt.Errorf("no such topic, and --id-from-key needs one with message ids; run: "+
			"sekali topic create %s --dedup 1h", p.Topic)
	case !l.known:
		p.Notice("the settings of " + p.Topic + " cannot be read: the keys go into the header " + idHeaderDefault +
			", and duplicates are dropped only if the topic expects its message ids there")
	case !l.dedups:
		return "", fmt.Errorf("the topic has no message ids, so --id-from-key would not keep duplicates out; run: "+
			"sekali topic alter %s --set sekali.dedup.window.ms=1h", p.Topic)
	}
	return cmp.Or(p.limits.idHeader, idHeaderDefault), nil
}
