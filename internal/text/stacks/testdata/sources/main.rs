// The argument selects the way in which a thread of this program fails.
use std::{cell::RefCell, collections::HashMap, ops::Index};

struct Log { entries: Vec<u64> }

trait Encode { fn encode(&self) -> u64; }
impl Encode for Vec<u64> { fn encode(&self) -> u64 { self[1] } }

impl Index<usize> for Log {
    type Output = u64;
    fn index(&self, i: usize) -> &u64 { &self.entries[i] }
}

impl Log {
    fn entry(&self) -> u64 { self.entries[1] }
    fn before(&self, index: &u64) -> u64 { index - 1 }
    fn last(&self) -> u64 { *self.entries.last().unwrap() }
    fn term(&self) -> u64 { HashMap::<u64, u64>::new()[&1] }
    fn total(&self) -> u64 { (0..2).map(|i| self.entries[i]).sum() }
    fn check(&self) -> u64 { assert_eq!(self.entries.len(), 1); 0 }
    fn borrow(&self) -> u64 { let cell = RefCell::new(0); let _held = cell.borrow_mut(); let value = *cell.borrow(); value }
    fn look_up(&self) -> u64 { tree::get(&self.entries) }
}

fn main() {
    let run = || {
        let log = Log { entries: vec![] };
        match std::env::args().nth(1).unwrap().as_str() {
            "index" => log.entry(),
            "overflow" => log.before(&0),
            "unwrap" => log.last(),
            "map" => log.term(),
            "closure" => log.total(),
            "assert" => log.check(),
            "borrow" => log.borrow(),
            "dependency" => log.look_up(),
            "own-type" => log[1],
            _ => log.entries.encode(),
        }
    };
    let _ = std::thread::spawn(run).join();
}
