package console

import (
	"maps"
	"sync"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/front/queueadmin"
)

const (
	// lettersMax is how many letters of a queue its page lists, and lettersWait how long it waits for them.
	lettersMax  = 500
	lettersWait = 5 * time.Second

	// lettersReuse is for how many times its reading took a list of letters is shown again. A page refreshes itself, and
	// a reading may pass through the whole dead-letter topic.
	lettersReuse = 20
)

// letterLists are the letters that were read last, by queue.
type letterLists struct {
	mu      sync.Mutex
	byQueue map[string]letterList
}

type letterList struct {
	plan  *queueadmin.Plan // nil: the reading has failed
	until time.Duration
}

func (l *letterLists) get(queue string, now time.Duration) (_ *queueadmin.Plan, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	maps.DeleteFunc(l.byQueue, func(_ string, list letterList) bool { return list.until <= now })
	list, found := l.byQueue[queue]
	return list.plan, found
}

func (l *letterLists) put(queue string, list letterList) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.byQueue == nil {
		l.byQueue = map[string]letterList{}
	}
	l.byQueue[queue] = list
}

// readLetters returns nil if the letters cannot be read in time.
func (v *visit) readLetters(queue string) *queueadmin.Plan {
	began := v.cfg.Clock.Mono()
	if plan, found := v.letterLists.get(queue, began); found {
		return plan
	}

	ctx, cancel := clock.WithTimeout(v.ctx, v.cfg.Clock, lettersWait)
	defer cancel()
	plan, err := v.cfg.Queues.Letters(ctx, queue, lettersMax)
	if err != nil {
		plan = nil // the error may name what the viewer must not see; the page offers a command that shows it
	}

	if v.ctx.Err() == nil {
		now := v.cfg.Clock.Mono()
		v.letterLists.put(queue, letterList{plan, now + lettersReuse*(now-began)})
	}
	return plan
}

// lettersPanel lists the open letters and the parked records of a queue.
type lettersPanel struct {
	List *list[letterRow] // nil: only the Note is shown
	Note string
}

// letterRow is a letter with what the viewer may see of it. Pages show these fields in place of the letter's own.
type letterRow struct {
	queueadmin.Letter
	Key, Reason *Field // nil: hidden
}

// keyField is the beginning of a key. The page of its record has the rest.
func keyField(key []byte) *Field { return &Field{key[:min(len(key), shownMax)], len(key)} }

// names are what a search of the list looks at.
func (r *letterRow) names() (all []string) {
	for _, f := range []*Field{r.Key, r.Reason} {
		if f != nil {
			all = append(all, string(f.Bytes), content(*f))
		}
	}
	return all
}

// letters shows a viewer what sekali queue redrive would.
func (v *visit) letters(row *groupRow) lettersPanel {
	if !v.may(auth.Read, auth.Group, row.ID) {
		return lettersPanel{Note: "The list needs Read on the group."}
	}

	plan := v.readLetters(row.ID)
	if plan == nil {
		return lettersPanel{Note: "The dead letters could not be read within 5 s. " +
			"The commands below list them, or tell why not."}
	}

	var panel lettersPanel
	seesReasons := v.may(auth.DescribeConfigs, auth.Group, row.ID) &&
		(row.LetterTopic == "" || v.may(auth.Read, auth.Topic, row.LetterTopic))
	switch {
	case !v.private:
		seesReasons = false
		panel.Note = "The admin port shows no reasons, since they may quote a record, and no keys."
	case !seesReasons:
		panel.Note = "Reasons need DescribeConfigs on the group, and Read on the dead-letter topic."
	case plan.More:
		panel.Note = "These are the first " + count(lettersMax) + ". The commands below list all."
	}

	var rows []letterRow
	for _, l := range plan.Letters {
		row := letterRow{Letter: l}
		if seesReasons {
			row.Reason = &Field{[]byte(l.Reason), len(l.Reason)}
		}
		if v.private {
			row.Key = keyField([]byte(l.Key))
		}
		if v.may(auth.Read, auth.Topic, l.Topic) {
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 && len(plan.Letters) > 0 {
		return lettersPanel{Note: "The list needs Read on the queue's topic."}
	}

	panel.List = searched(v, rows, (*letterRow).names)
	return panel
}
