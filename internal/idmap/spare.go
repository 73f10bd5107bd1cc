package idmap

// Spare is Shrink that stops at an id which CanSpare would keep, if its offset is in [from, to).
func (t *Table) Spare(limit int, from, to int64, due Due) {
	for t.Held() > limit && t.head < t.tail {
		when, end := t.stampAt(t.head)
		if !due(when.Ms()) && !when.Guessed {
			if offset := t.OldestOffset(); from <= offset && offset < to {
				return
			}
			end = t.head + 1
		}
		t.forgetUpTo(min(end, t.head+int64(t.Held()-limit)))
	}
}
