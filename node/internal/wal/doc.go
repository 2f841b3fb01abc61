// Package wal is the write-ahead log of a node. It stores the entries, the term, the vote and the cluster id as one stream of records. A
// node writes records in batches, and each batch needs one fdatasync. format.go describes the format.
//
// After a crash, Open returns everything that was appended before the last successful Sync. If the disk has lost some of this data, Open
// returns an error that names the lost entries. Open returns the entries of all files, so they must fit into memory. Verify can check the
// log of a running node.
//
// # Damage that the log survives or reports
//
//   - After a kill of the process, Open keeps everything that was written, and makes it durable.
//   - After a power loss during a write, the disk has any mixture of old and new sectors. Open keeps each batch completely or not at all,
//     and reports the size of the removed part in Recovered.Torn.
//   - If synced records have a flipped bit, or a byte, sector or page of zeros, Open returns ErrCorrupt, names the lost entries, and
//     changes nothing.
//   - If a file is cut short, or any file is missing, Open returns ErrCorrupt.
//   - After a crash while DropPrefix deletes files, Open deletes the rest of these files.
//   - Damage outside the data causes no error: to a sync mark, to a seal record, or to the zeros after the last record.
//   - After a failed write or fsync, every later call on the open log fails. The next Open reads the real content of the disk.
//   - On a full disk, Sync returns ErrFull and writes nothing of the batch. The caller must not acknowledge the batch, and the next Sync
//     tries again.
//   - If the log is missing, but the directory has snapshots, Open returns ErrCorrupt, because the node's vote is lost. After an
//     interrupted raftd restore, it returns ErrUnfinished.
//
// After ErrCorrupt the node must not vote with the remaining data, because it could elect a leader that lacks committed entries
// ("Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018). The operator replaces the node, as node/OPERATIONS.md describes.
//
// # Damage that the log cannot detect
//
//   - The last batch is damaged, and its sync mark is damaged or missing. Open then takes the last batch for a torn write and removes it.
//     Recovered.Torn reports the number of removed bytes. The sync mark becomes durable a second after the batch, so a power loss in
//     between leaves no mark. The mark is also missing if a copy-on-write file system had space for the batch but not for the mark.
//   - The last file has lost its end, including the sync mark, but is still at least as long as at its creation.
//   - The last records and the sync mark have become zeros, the whole directory was replaced by an older copy, or all files were deleted.
//
// # Assumptions
//
//   - The disk writes a sector of 512 bytes completely or not at all.
//   - fsync makes data durable, and rename is atomic.
//   - CRC32C misses one in 2^32 random errors.
package wal
