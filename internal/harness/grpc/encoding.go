package grpc

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"fmt"
	"io"
)

// acceptedEncodings is the value of grpc-accept-encoding. Some servers compress whatever the client offers, as Python's does.
const acceptedEncodings = "identity,deflate,gzip"

// decompress decodes a message in the encoding that the header grpc-encoding names. In gRPC, deflate means the format of zlib:
// https://github.com/grpc/grpc/blob/master/doc/compression.md.
func decompress(encoding string, message []byte) (_ []byte, err error) {
	var reader io.Reader
	switch encoding {
	case "gzip":
		reader, err = gzip.NewReader(bytes.NewReader(message))
	case "deflate":
		reader, err = zlib.NewReader(bytes.NewReader(message))
	default:
		return nil, fmt.Errorf("the reply is compressed with %q, but the lab decodes only gzip and deflate", encoding)
	}
	if err == nil {
		message, err = io.ReadAll(io.LimitReader(reader, replyBytesMax+1))
	}

	switch {
	case err != nil:
		return nil, fmt.Errorf("the reply is not valid %s: %w", encoding, err)
	case len(message) > replyBytesMax:
		return nil, errTooLarge
	}
	return message, nil
}
