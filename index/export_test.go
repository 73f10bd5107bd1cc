package index

// Base returns the offset the entries are relative to.
func (x *Active) Base() int64 { return x.base }

// Floor returns the position of the greatest entry at or below offset, from which a scan finds the offset; 0 if there
// is none.
func (x *Active) Floor(offset int64) (pos int64) {
	if i := x.Search(offset); i >= 0 {
		return int64(x.At(i).Pos)
	}
	return 0
}

// FloorPos returns the greatest indexed position at or below pos, which is a batch border; 0 if there is none.
func (x *Active) FloorPos(pos int64) int64 {
	if i := x.SearchPos(pos); i >= 0 {
		return int64(x.At(i).Pos)
	}
	return 0
}

// Floor returns the position of the greatest entry at or below offset, from which a scan finds the offset; 0 if there
// is none.
func (x *Sealed) Floor(offset int64) (pos int64) {
	if i := x.Search(offset); i >= 0 {
		_, pos = x.Ref(i)
	}
	return pos
}

// FloorPos returns the greatest indexed position at or below pos, which is a batch border; 0 if there is none.
func (x *Sealed) FloorPos(pos int64) int64 {
	if i := x.SearchPos(pos); i >= 0 {
		_, p := x.Ref(i)
		return p
	}
	return 0
}
