package diagnosis

// Concern is how much attention a group or a queue needs. It travels between nodes.
type Concern int8

// The concerns, in rising order.
const (
	Fine    Concern = iota
	Noted           // there is no all-clear, but a sound program can look like this
	Warning         // somebody should act
)

// Concern is Fine only for a nil Diagnosis.
func (d *Diagnosis) Concern() Concern {
	switch {
	case d == nil:
		return Fine
	case d.Cause == BeyondEnd, d.Unproven && d.Cause.IsLoop(): // it is unknown how long these have lasted
		return Warning
	case d.Cause == Unknown, d.Cause.MayBeHealthy():
		return Noted
	case d.Queue && d.Cause == NoProgress: // a job may take long
		return Noted
	case d.For < CommitsWithin: // a deployment takes less time
		return Noted
	}
	return Warning
}
