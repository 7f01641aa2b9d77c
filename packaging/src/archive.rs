//! A file tree, packed reproducibly.

use crate::Result;
use flate2::{Compression, GzBuilder};
use std::collections::BTreeMap;
use std::io::{Cursor, Write};
use tar::{Builder, EntryType, Header};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

/// Every user can read the file.
pub(crate) const DATA: u32 = 0o644;
/// Every user can run the file.
pub(crate) const PROGRAM: u32 = 0o755;

/// Files and folders by path. The order of the paths is the order in the archive.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tree {
    entries: BTreeMap<String, Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    kind: EntryType,
    mode: u32,
    /// User and group number.
    owner: u32,
    content: Vec<u8>,
}

impl Tree {
    /// Adds a file that root owns, and its parent folders.
    pub(crate) fn add(&mut self, path: &str, mode: u32, content: impl Into<Vec<u8>>) {
        self.add_parents(path);
        let entry = Entry { kind: EntryType::Regular, mode, owner: 0, content: content.into() };
        self.entries.insert(path.to_owned(), entry);
    }

    /// Adds an empty folder that `owner` owns, and its parent folders.
    pub(crate) fn add_folder(&mut self, path: &str, mode: u32, owner: u32) {
        self.add_parents(path);
        let entry = Entry { kind: EntryType::Directory, mode, owner, content: Vec::new() };
        self.entries.insert(path.to_owned(), entry);
    }

    fn add_parents(&mut self, path: &str) {
        for (end, _) in path.match_indices('/') {
            let parent = || Entry {
                kind: EntryType::Directory,
                mode: PROGRAM,
                owner: 0,
                content: Vec::new(),
            };
            self.entries.entry(path[..end].to_owned()).or_insert_with(parent);
        }
    }

    /// All files, without the folders.
    pub(crate) fn files(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let files = self.entries.iter().filter(|(_, entry)| entry.kind == EntryType::Regular);
        files.map(|(path, entry)| (path.as_str(), entry.content.as_slice()))
    }

    /// The same files, without entries for their folders.
    pub(crate) fn without_folders(mut self) -> Self {
        self.entries.retain(|_, entry| entry.kind == EntryType::Regular);
        self
    }

    /// Makes a zip archive of the files. All have this time, which is written as in RFC 3339.
    pub(crate) fn zip(self, time: &str, compression: Compression) -> Result<Vec<u8>> {
        let time = zip_time(time).ok_or_else(|| format!("a zip cannot store the time {time}"))?;
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Deflated)
            .compression_level(Some(compression.level().into()))
            .last_modified_time(time);
        let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
        for (path, entry) in self.without_folders().entries {
            let started = writer.start_file(&path, options.unix_permissions(entry.mode));
            started.map_err(|error| format!("packing {path}: {error}"))?;
            writer.write_all(&entry.content).map_err(|error| format!("packing {path}: {error}"))?;
        }
        writer.finish().map(Cursor::into_inner).map_err(|error| format!("packing: {error}"))
    }

    /// Makes a tar archive. Every entry has the same modification time.
    pub(crate) fn pack(&self, time_seconds: u64) -> Result<Vec<u8>> {
        let mut builder = Builder::new(Vec::new());
        for (path, entry) in &self.entries {
            let mut header = Header::new_gnu();
            header.set_entry_type(entry.kind);
            header.set_mode(entry.mode);
            header.set_uid(entry.owner.into());
            header.set_gid(entry.owner.into());
            header.set_mtime(time_seconds);
            header.set_size(entry.content.len() as u64);
            // A folder's path ends with a slash.
            let slash = if entry.kind == EntryType::Directory { "/" } else { "" };
            builder
                .append_data(&mut header, format!("{path}{slash}"), entry.content.as_slice())
                .map_err(|error| format!("packing {path}: {error}"))?;
        }
        builder.into_inner().map_err(|error| format!("packing: {error}"))
    }
}

fn zip_time(time: &str) -> Option<DateTime> {
    let (year, rest) = time.strip_suffix('Z')?.split_once('-')?;
    let numbers: Option<Vec<u8>> = rest.split(['-', 'T', ':']).map(|n| n.parse().ok()).collect();
    let [month, day, hour, minute, second] = numbers?[..] else { return None };
    DateTime::from_date_and_time(year.parse().ok()?, month, day, hour, minute, second).ok()
}

/// Compresses without a file name or time in the header.
pub(crate) fn gzip(content: &[u8]) -> Result<Vec<u8>> {
    gzip_with(content, Compression::best())
}

/// The same, with a chosen effort.
pub(crate) fn gzip_with(content: &[u8], compression: Compression) -> Result<Vec<u8>> {
    let mut encoder = GzBuilder::new().write(Vec::new(), compression);
    let result = encoder.write_all(content).and_then(|()| encoder.finish());
    result.map_err(|error| format!("compressing: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn the_archive_does_not_depend_on_insertion_order() {
        let files = [("b/program", PROGRAM, "1"), ("a", DATA, "2"), ("b/c/text", DATA, "3")];
        let packed = |files: &[(&str, u32, &str)]| {
            let mut tree = Tree::default();
            for (path, mode, content) in files {
                tree.add(path, *mode, *content);
            }
            gzip(&tree.pack(1_800_000_000).expect("packed")).expect("compressed")
        };
        let (first, mut turned) = (packed(&files), files);
        turned.reverse();
        assert_eq!(first, packed(&turned));
    }

    #[test]
    fn a_zip_has_the_files_with_their_modes_and_the_time() {
        let mut tree = Tree::default();
        tree.add("bin/program", PROGRAM, "code");
        assert!(tree.clone().zip("1970-01-01T00:00:00Z", Compression::fast()).is_err());
        let bytes = tree.zip("2030-01-02T03:04:06Z", Compression::fast()).expect("packed");
        let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).expect("an archive");
        assert_eq!(archive.len(), 1);
        let file = archive.by_name("bin/program").expect("the file");
        assert_eq!(file.unix_mode(), Some(0o100_755));
        assert_eq!(file.last_modified(), DateTime::from_date_and_time(2030, 1, 2, 3, 4, 6).ok());
        assert_eq!(std::io::read_to_string(file).expect("text"), "code");
    }

    #[test]
    fn unpacking_gives_the_same_folders_owners_and_modes() {
        let mut tree = Tree::default();
        let long = format!("a/{}/text", "long".repeat(40));
        tree.add(&long, DATA, "content");
        tree.add_folder("state", 0o700, 65532);
        let bytes = tree.pack(7).expect("packed");
        let mut found = Vec::new();
        for entry in tar::Archive::new(bytes.as_slice()).entries().expect("an archive") {
            let mut entry = entry.expect("an entry");
            let mut content = String::new();
            entry.read_to_string(&mut content).expect("text");
            let header = entry.header();
            assert_eq!(header.mtime().expect("a time"), 7);
            let facts = (header.mode().expect("a mode"), header.uid().expect("a user"), content);
            found.push((entry.path().expect("a path").display().to_string(), facts));
        }
        let folder = (PROGRAM, 0, String::new());
        assert_eq!(
            found,
            [
                ("a/".to_owned(), folder.clone()),
                (format!("a/{}/", "long".repeat(40)), folder),
                (long, (DATA, 0, "content".to_owned())),
                ("state/".to_owned(), (0o700, 65532, String::new())),
            ]
        );
    }
}
