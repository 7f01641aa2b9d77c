//! An in-memory disk that guarantees no more than a real one. It loses and tears unsynced writes,
//! keeps its page cache when a process ends, and drops the changes of a failed sync.

use super::files::{FileId, Files, Side};
use super::marker::{Marker, MarkerState, SECTOR_SIZE_BYTES};
use super::open::Content;
use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash};
use std::io::{self, ErrorKind};
use std::rc::Rc;

#[derive(Clone, Debug, Default)]
struct File {
    cache: Vec<u8>,
    durable: Vec<u8>,
    /// Sectors that the next sync writes.
    dirty: BTreeSet<usize>,
}

impl File {
    /// Writes the changed sectors that `keeps` chooses, and forgets that the others have changed.
    fn flush(&mut self, mut keeps: impl FnMut() -> bool) {
        if keeps() {
            self.durable.resize(self.cache.len(), 0);
        }
        for sector in std::mem::take(&mut self.dirty) {
            let start = sector * SECTOR_SIZE_BYTES;
            let end = (start + SECTOR_SIZE_BYTES).min(self.cache.len()).min(self.durable.len());
            if start < end && keeps() {
                self.durable[start..end].copy_from_slice(&self.cache[start..end]);
            }
        }
    }
}

/// The files of one directory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    files: BTreeMap<FileId, File>,
    /// For each directory entry that has changed since the last directory sync, the file that it
    /// referred to at that sync.
    unsynced_names: BTreeMap<FileId, Option<File>>,
    /// The marker's content at the time when `cut_log` truncated a log file.
    marker_at_cut: Option<Vec<u8>>,
}

impl Directory {
    pub(crate) fn content(&self, file: FileId) -> Option<&[u8]> {
        self.files.get(&file).map(|file| &file.cache[..])
    }

    /// Changes a file as an operator or a bad disk would. `None` removes it.
    pub(crate) fn set(&mut self, file: FileId, content: Option<Vec<u8>>) {
        let synced = |cache: Vec<u8>| File { durable: cache.clone(), cache, ..File::default() };
        self.rename(file, content.map(synced));
        self.unsynced_names.remove(&file);
    }

    /// Truncates a log file, as an incomplete copy would. `kept` chooses the new size.
    pub(crate) fn cut_log(&mut self, side: Side, kept: impl FnOnce(u64) -> u64) {
        let whole = self.content(FileId::Log(side)).expect("a member has it");
        // Pass `kept` the log size recorded in the marker, not the file's length, because no record
        // lies beyond that size.
        let counted = self.marker().map_or(0, |marker| marker.log_sizes[side as usize]);
        let part = whole[..kept(counted) as usize].to_vec();
        self.set(FileId::Log(side), Some(part));
        self.marker_at_cut = self.content(FileId::Marker).map(Vec::from);
    }

    /// Whether `cut_log` has truncated a log file since the marker last changed.
    pub(crate) fn is_cut(&self) -> bool {
        self.marker_at_cut.as_deref().is_some_and(|at| self.content(FileId::Marker) == Some(at))
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.files.values().map(|file| file.cache.len()).sum()
    }

    pub(super) fn marker(&self) -> Option<Marker> {
        let mut copy = Self::default();
        copy.set(FileId::Marker, self.content(FileId::Marker).map(Vec::from));
        match Content::read(&mut SimulatedFiles::new(copy), usize::MAX) {
            Ok(Content::Marker(marker)) => Some(marker),
            _ => None,
        }
    }

    fn rename(&mut self, name: FileId, file: Option<File>) {
        let before = match file {
            Some(file) => self.files.insert(name, file),
            None => self.files.remove(&name),
        };
        self.unsynced_names.entry(name).or_insert(before);
    }
}

/// What goes wrong with a disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Faults {
    /// No file can grow.
    pub(crate) is_full: bool,
    /// The limit on the total size of all files.
    pub(crate) volume_bytes: Option<usize>,
    pub(crate) do_syncs_fail: bool,
    pub(crate) do_reads_fail: bool,
    /// Simulates a crash: after this many more changes to the disk, all further ones fail.
    pub(crate) fuse: Option<u32>,
}

#[derive(Debug, Default)]
struct State {
    /// Every directory that has been at the path. The last one is there now.
    directories: Vec<Directory>,
    faults: Faults,
    /// Hashes every change that a process has attempted.
    trace: DefaultHasher,
}

/// A state directory on a simulated disk. Its clones share the disk.
#[derive(Clone, Debug)]
pub(crate) struct SimulatedFiles {
    state: Rc<RefCell<State>>,
    index: usize,
}

impl SimulatedFiles {
    pub(crate) fn new(directory: Directory) -> Self {
        let state = State { directories: vec![directory], ..State::default() };
        Self { state: Rc::new(RefCell::new(state)), index: 0 }
    }

    pub(crate) fn faults(&self) -> RefMut<'_, Faults> {
        RefMut::map(self.state.borrow_mut(), |state| &mut state.faults)
    }

    pub(crate) fn directory(&self) -> RefMut<'_, Directory> {
        RefMut::map(self.state.borrow_mut(), |state| &mut state.directories[self.index])
    }

    /// Puts another directory at the path. Returns the one that was there.
    pub(crate) fn put(&mut self, directory: Directory) -> Self {
        let before = self.clone();
        let mut state = self.state.borrow_mut();
        self.index = state.directories.len();
        state.directories.push(directory);
        before
    }

    /// Keeps the unsynced changes that `keeps` chooses, and loses the others.
    pub(crate) fn cut_power(&self, mut keeps: impl FnMut() -> bool) {
        for directory in &mut self.state.borrow_mut().directories {
            for (name, before) in std::mem::take(&mut directory.unsynced_names) {
                if !keeps() {
                    directory.rename(name, before);
                }
            }
            directory.unsynced_names.clear();
            for file in directory.files.values_mut() {
                file.flush(&mut keeps);
                file.cache.clone_from(&file.durable);
            }
        }
    }

    /// Whether the marker belongs to a member, and its log files haven't been truncated.
    pub(crate) fn has_member(&self) -> bool {
        let directory = self.directory();
        matches!(directory.marker(), Some(Marker { state: MarkerState::Member(..), .. }))
            && !directory.is_cut()
    }

    #[cfg(test)]
    pub(crate) fn trace(&self) -> u64 {
        std::hash::Hasher::finish(&self.state.borrow().trace)
    }

    fn record(&self, change: impl Hash) {
        change.hash(&mut self.state.borrow_mut().trace);
    }

    fn change(&self) -> io::Result<RefMut<'_, Directory>> {
        if let Some(fuse) = &mut self.faults().fuse {
            *fuse = fuse.checked_sub(1).ok_or(ErrorKind::Interrupted)?;
        }
        Ok(self.directory())
    }

    /// Gives a file at least this size.
    fn grow(&self, file: FileId, size: usize) -> io::Result<RefMut<'_, File>> {
        let Faults { is_full, volume_bytes, .. } = *self.faults();
        let mut directory = self.change()?;
        let growth = size.saturating_sub(directory.content(file).map_or(0, <[u8]>::len));
        let is_full =
            is_full || volume_bytes.is_some_and(|all| directory.size_bytes() + growth > all);
        if is_full && directory.content(file).is_none_or(|content| content.len() < size) {
            return Err(ErrorKind::StorageFull.into());
        }
        if !directory.files.contains_key(&file) {
            directory.rename(file, Some(File::default()));
        }
        let mut file =
            RefMut::map(directory, |directory| directory.files.get_mut(&file).expect("just made"));
        let size = size.max(file.cache.len());
        file.cache.resize(size, 0);
        Ok(file)
    }
}

impl Files for SimulatedFiles {
    fn size(&mut self, file: FileId) -> io::Result<Option<u64>> {
        Ok(self.directory().content(file).map(|content| content.len() as u64))
    }

    fn read(&mut self, file: FileId, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        if self.faults().do_reads_fail {
            return Err(ErrorKind::Other.into());
        }
        let directory = self.directory();
        let part = directory
            .content(file)
            .and_then(|content| content.get(offset as usize..)?.get(..buffer.len()));
        buffer.copy_from_slice(part.ok_or(ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.record(("write", file, offset, bytes));
        let (start, end) = (offset as usize, offset as usize + bytes.len());
        let mut file = self.grow(file, end)?;
        file.cache[start..end].copy_from_slice(bytes);
        file.dirty.extend(start / SECTOR_SIZE_BYTES..end.div_ceil(SECTOR_SIZE_BYTES));
        Ok(())
    }

    fn reserve(&mut self, file: FileId, size_bytes: u64) -> io::Result<()> {
        self.record(("reserve", file, size_bytes));
        self.grow(file, size_bytes as usize).map(drop)
    }

    fn truncate(&mut self, file: FileId, size_bytes: u64) -> io::Result<()> {
        self.record(("truncate", file, size_bytes));
        self.grow(file, 0).map(|mut file| file.cache.truncate(size_bytes as usize))
    }

    fn sync(&mut self, file: FileId) -> io::Result<()> {
        self.record(("sync", file));
        let fails = self.faults().do_syncs_fail;
        self.grow(file, 0)?.flush(|| !fails);
        if fails { Err(ErrorKind::Other.into()) } else { Ok(()) }
    }

    fn replace(&mut self, file: FileId, bytes: &[u8]) -> io::Result<()> {
        self.record(("replace", file, bytes));
        let Faults { is_full, do_syncs_fail, .. } = *self.faults();
        if is_full || do_syncs_fail {
            return Err(ErrorKind::Other.into());
        }
        let new = File { cache: bytes.into(), durable: bytes.into(), ..File::default() };
        self.change().map(|mut directory| directory.rename(file, Some(new)))
    }

    fn remove(&mut self, file: FileId) -> io::Result<()> {
        self.record(("remove", file));
        self.change().map(|mut directory| directory.rename(file, None))
    }

    fn sync_directory(&mut self) -> io::Result<()> {
        self.record("sync_directory");
        self.change().map(|mut directory| directory.unsynced_names.clear())
    }

    fn is_in_place(&mut self) -> io::Result<bool> {
        Ok(self.index + 1 == self.state.borrow().directories.len())
    }

    fn open_again(&mut self) -> io::Result<Self> {
        Ok(Self { index: self.state.borrow().directories.len() - 1, ..self.clone() })
    }
}
