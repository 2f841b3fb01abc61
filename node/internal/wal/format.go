package wal

// This file describes the format of the log.
//
// # Files
//
// The files have the names 0000000000000001.wal, 0000000000000002.wal and so on (hexadecimal).
//
//   - The log extends a file with zeros, 1 MiB at a time. At 16 MiB the log continues in a new file.
//   - If there is no space for a new file, the log continues in the old file, which may grow to 3 GiB.
//   - A new file has a temporary name, .wal.tmp, until its header and its zeros are durable.
//   - When the new file exists, the log ends the old file with a seal record. The new file gets its first entries only after the seal record
//     is durable.
//
// # Records
//
// A record is big-endian, and padded with zeros to a multiple of 8 bytes. Numbers in parentheses are sizes in bytes.
//
//	offset  bytes  content
//	0       4      length n of the payload
//	4       1      type: see recordType
//	5       1      flags: see flagMore
//	6       1      entry type
//	7       1      zero
//	8       8      segment id: the file number + a random number (the salt of the log). Clients cannot guess this id, so no stored value
//	               looks like a record
//	16      4      CRC of the previous record, which may be in the previous file. Open stops at a record in which this CRC is wrong
//	20      4      offset up to which the file was durable when the record was appended
//	24      8      term. In a state record: the new term. In a truncate or cluster record: 0. In other records: the term of the entry that
//	               the next field names
//	32      8      index. In an entry record: the index of this entry. In a truncate record: the last entry that stays. In a reset or drop
//	               record: the entry before the first entry of the log. In other records: the last entry before the record
//	40      n      payload. Entry: its data. State: the vote (8). Cluster: the cluster id (8). Drop: the number of the first file that
//	               stays (8). Segment: the segment header
//	40+n    0-7    zeros
//	last    4      CRC32C of all bytes of the record before this field
//
// Each file begins with a segment record. Its term and index are those of the last entry in the earlier files. Its payload is the segment
// header: "raftwal" and the version 1 (8), file number (8), size at creation (4), end of the previous file (4), node id (8), cluster (8),
// salt (8), term (8), vote (8), address. testdata/golden-v1 has a log of the first release, which knows no reset or drop records.
//
// # Deleting entries
//
// Reset empties the log when the node installs a snapshot. Its reset record and the next entries are one batch.
//
// DropPrefix first makes a drop record durable, and then removes whole files, the oldest first. A gap between files therefore always means
// damage. A missing first file means damage too, unless a drop record names a later file as the first one.
//
// # Torn or damaged
//
// Open stops at the first record that is damaged or lacks the CRC of the previous record. If later data proves that this record was durable,
// Open returns ErrCorrupt. Otherwise the write was torn by a power loss and never acknowledged, so Open removes it. There are three kinds of
// proof:
//
//   - Each record contains the offset up to which the file was durable when the record was appended.
//   - After each fsync, the log writes a sync mark to the page after the last batch. The next fsync makes the mark durable. If no batch
//     follows, the node syncs the mark after a second (SyncMark).
//   - The header of a file proves that the whole previous file was durable. A seal record proves that a next file existed.
