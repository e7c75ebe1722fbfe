package safefile

import (
	"sync"

	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// The sizes of a message that holds a chunk. gRPC has buffers that fit smaller ones.
const (
	chunkMessageBytesMin = 32*1024 + 1
	chunkMessageBytesMax = chunkBytes + 1024
)

func isChunkSized(bytes int) bool {
	return bytes >= chunkMessageBytesMin && bytes <= chunkMessageBytesMax
}

// chunkCodec is gRPC's codec for protobuf, with other buffers for chunks. gRPC would take 1 MiB for each, and zero all
// of it first.
type chunkCodec struct{ encoding.CodecV2 }

func newChunkCodec() chunkCodec { return chunkCodec{encoding.GetCodecV2(protocodec.Name)} }

// Name is empty, so that the content type stays application/grpc.
func (chunkCodec) Name() string { return "" }

func (c chunkCodec) Marshal(value any) (mem.BufferSlice, error) {
	message, isMessage := value.(proto.Message)
	if !isMessage || !isChunkSized(proto.Size(message)) {
		return c.CodecV2.Marshal(value)
	}
	buffer := chunkBuffers.Get(0)
	var err error
	if *buffer, err = (proto.MarshalOptions{}).MarshalAppend(*buffer, message); err != nil {
		return nil, err
	}
	return mem.BufferSlice{mem.NewBuffer(buffer, chunkBuffers)}, nil
}

func (c chunkCodec) Unmarshal(data mem.BufferSlice, value any) error {
	if !isChunkSized(data.Len()) {
		return c.CodecV2.Unmarshal(data, value)
	}
	whole := data.MaterializeToBuffer(chunkBuffers)
	defer whole.Free()
	return c.CodecV2.Unmarshal(mem.BufferSlice{whole}, value)
}

// chunkPool does not zero its buffers: the codec overwrites every byte that it uses.
type chunkPool struct{ free sync.Pool }

var chunkBuffers = &chunkPool{}

func (p *chunkPool) Get(length int) *[]byte {
	if buffer, ok := p.free.Get().(*[]byte); ok {
		*buffer = (*buffer)[:length]
		return buffer
	}
	return new(make([]byte, length, chunkMessageBytesMax))
}

func (p *chunkPool) Put(buffer *[]byte) { p.free.Put(buffer) }
