package safefile

import (
	"io"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

// TreePathsMax is the most paths of one large transaction.
const TreePathsMax = 250_000

// TreeTransaction collects the steps of a large transaction, which [Client.ChangeTree] sends. Only one step may change a
// path. The zero value is ready for use, and the methods return the transaction. All conditions are about the state
// before the transaction.
type TreeTransaction struct {
	steps []treeStep
	stepFaults
}

// treeStep is an operation and, for a write, its content.
type treeStep struct {
	operation *safefilev1.TreeOperation
	content   source
}

// Write creates or replaces a file. The bytes must not change until the transaction has ended.
func (t *TreeTransaction) Write(path string, data []byte, options ...TreeWriteOption) *TreeTransaction {
	return t.write(path, inMemory(data), options)
}

// WriteFrom is Write for content that open opens. It must give the same bytes each time. Without [Measured] the content
// is read once more before it is sent. The client has one content open at a time, and closes it. Without [Mode], it
// opens the content to see if that is a local file, whose mode a new file then gets.
func (t *TreeTransaction) WriteFrom(
	path string, open func() (io.ReadCloser, error), options ...TreeWriteOption,
) *TreeTransaction {
	return t.write(path, opener(open), options)
}

func (t *TreeTransaction) write(path string, content source, options []TreeWriteOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	write := &safefilev1.TreeWrite{
		Mode: s.mode, UpdateTime: timestampOf(s.updateTime), DeltaBasePath: s.tree.deltaBasePath,
	}
	if s.upload.size != nil {
		write.SizeBytes, write.Sha256 = *s.upload.size, s.sha256
	}
	t.add(path, s).Action = &safefilev1.TreeOperation_Write{Write: write}
	t.steps[len(t.steps)-1].content = content
	return t
}

// Remove deletes a file, link or directory. Without [Recursive], other steps must remove or move all entries of a
// directory.
func (t *TreeTransaction) Remove(path string, options ...RemoveOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	t.add(path, s).Action = &safefilev1.TreeOperation_Delete{Delete: &safefilev1.TreeDelete{Recursive: s.recursive}}
	return t
}

// MakeDirectory makes a directory unless it exists, and gives it the [Mode].
func (t *TreeTransaction) MakeDirectory(path string, options ...TreeDirectoryOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	t.add(path, s).Action = &safefilev1.TreeOperation_Directory{Directory: &safefilev1.TreeDirectory{Mode: s.mode}}
	return t
}

// Link makes a symbolic link.
func (t *TreeTransaction) Link(path, target string, options ...TreeLinkOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	link := &safefilev1.TreeLink{Target: []byte(target), UpdateTime: timestampOf(s.updateTime)}
	t.add(path, s).Action = &safefilev1.TreeOperation_Link{Link: link}
	return t
}

// Move moves a file, a link, or a directory with all that is in it.
func (t *TreeTransaction) Move(path, target string, options ...MoveOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	t.add(path, s).Action = &safefilev1.TreeOperation_Move{Move: s.moveStep(target)}
	return t
}

// Copy copies a file, a link, or a directory with all that is in it.
func (t *TreeTransaction) Copy(path, target string, options ...TreeCopyOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	copied := &safefilev1.TreeCopy{
		TargetPath: target, Overwrite: s.overwrite, Revision: s.fromRevision, Mode: s.mode,
		TargetPrecondition: preconditionOf(s.targetETag, s.targetIfRevision), UpdateTime: timestampOf(s.updateTime),
	}
	t.add(path, s).Action = &safefilev1.TreeOperation_Copy{Copy: copied}
	return t
}

// SetAttributes changes attributes of a file.
func (t *TreeTransaction) SetAttributes(path string, options ...AttributesOption) *TreeTransaction {
	s := stepSettings(&t.stepFaults, path, options)
	t.add(path, s).Action = &safefilev1.TreeOperation_Attributes{Attributes: s.attributesStep()}
	return t
}

// Check changes nothing. The transaction commits only if the conditions hold.
func (t *TreeTransaction) Check(path string, conditions ...ConditionOption) *TreeTransaction {
	t.add(path, stepSettings(&t.stepFaults, path, conditions))
	return t
}

func (t *TreeTransaction) add(path string, s *settings) *safefilev1.TreeOperation {
	operation := &safefilev1.TreeOperation{
		Path: path, Precondition: preconditionOf(s.etag, s.ifRevision), ReplaceType: s.tree.replaceType,
	}
	t.steps = append(t.steps, treeStep{operation: operation})
	return operation
}
