package safefile

import (
	"crypto/rand"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestMessagesOfEverySizeOutliveTheCodecsBuffers(t *testing.T) {
	// The tag and the length of the field.
	const overhead = 4
	codec := newChunkCodec()
	var sent, received []*wrapperspb.BytesValue
	for _, size := range []int{100, chunkMessageBytesMax, chunkMessageBytesMax + 1, chunkMessageBytesMin, chunkBytes} {
		message, back := wrapperspb.Bytes(make([]byte, size-overhead)), &wrapperspb.BytesValue{}
		rand.Read(message.Value)
		encoded, err := codec.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		wire := encoded.Materialize()
		encoded.Free()
		if err := codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(wire[:9]), mem.SliceBuffer(wire[9:])}, back); err != nil {
			t.Fatal(err)
		}
		sent, received = append(sent, message), append(received, back)
	}
	for at, message := range sent {
		if !proto.Equal(message, received[at]) {
			t.Errorf("the message of %d bytes has changed", len(message.Value))
		}
	}
}
