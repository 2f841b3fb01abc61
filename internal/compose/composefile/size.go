package composefile

import (
	"fmt"
	"io"
	"os"

	"raftlab/internal/text/plaintext"
)

// ErrTooLarge is the error for a file that cannot be a compose file.
var ErrTooLarge = fmt.Errorf("the file is larger than %d MiB, which is the limit", plaintext.SettingsBytesMax>>20)

// read returns the content of a compose file.
func read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	text, err := io.ReadAll(io.LimitReader(file, plaintext.SettingsBytesMax+1))
	if len(text) > plaintext.SettingsBytesMax {
		return nil, fmt.Errorf("%s: %w", path, ErrTooLarge)
	}
	return text, err
}
