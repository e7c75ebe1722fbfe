package safefile

// UpdateOption is taken by [Client.Update] and [Client.UpdateText]: [Initial], [Attempts], [InVolume], [MaxBytes],
// [Mode], [LockWait], [Priority], [Label], [Labels], [UnderLock], [ValidateOnly]. Each round has a request id and a
// condition of its own.
type UpdateOption interface {
	apply(*settings)
	isUpdate()
}

type inUpdate struct{}

func (inUpdate) isUpdate() {}

type updateSettings struct {
	attempts   int
	initial    []byte
	hasInitial bool
}

// RoundOption is taken by updates.
type RoundOption struct {
	option
	inUpdate
}

// Initial is what the function gets when the file is missing. The file is then created, also if the function returns
// this content unchanged.
func Initial[C ~string | ~[]byte](content C) RoundOption {
	return RoundOption{option: func(s *settings) { s.update.initial, s.update.hasInitial = []byte(content), true }}
}

// Attempts is how often an update reads the file and calls its function at most. Default 20.
func Attempts(rounds int) RoundOption {
	return RoundOption{option: func(s *settings) { s.update.attempts = rounds }}
}
