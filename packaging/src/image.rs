//! Makes the container images, without a container engine. Engines load the archives as they are.

use crate::Result;
use crate::archive::{DATA, PROGRAM, Tree, gzip_with};
use crate::binaries::Programs;
use crate::checksums::{sha256, write_file};
use crate::documents::Documents;
use crate::release::Release;
use crate::target::Target;
use serde_json::{Value, json};
use std::path::Path;

/// The number that minimal images commonly use for an unprivileged user.
const USER: u32 = 65532;
/// The server makes its admin socket there.
const TEMPORARY_FOLDER: &str = "tmp";
/// Mount point of the volume for the state. A new volume takes its owner from this folder.
const STATE_FOLDER: &str = "var/lib/ticketing";
const PORT: &str = "5225/tcp";

const CONFIG_TYPE: &str = "application/vnd.oci.image.config.v1+json";
const INDEX_TYPE: &str = "application/vnd.oci.image.index.v1+json";
const LAYER_TYPE: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

/// Content addressed by its checksum.
struct Blob {
    media_type: &'static str,
    digest: String,
    content: Vec<u8>,
}

impl Blob {
    fn new(media_type: &'static str, content: Vec<u8>) -> Self {
        Self { media_type, digest: sha256(&content), content }
    }

    fn path(&self) -> String {
        format!("blobs/sha256/{}", self.digest)
    }

    /// The reference to it in manifests.
    fn descriptor(&self) -> Value {
        json!({
            "mediaType": self.media_type,
            "digest": format!("sha256:{}", self.digest),
            "size": self.content.len(),
        })
    }
}

/// The image for one processor.
pub(crate) struct Image {
    architecture: &'static str,
    config: Blob,
    layer: Blob,
    manifest: Blob,
}

impl Image {
    pub(crate) fn make(
        release: &Release,
        target: &Target,
        programs: &Programs,
        documents: &Documents,
    ) -> Result<Self> {
        let files = files(programs, documents).pack(release.time_seconds)?;
        let config = Blob::new(CONFIG_TYPE, json_bytes(&config(release, target, &files)));
        let layer = Blob::new(LAYER_TYPE, gzip_with(&files, programs.compression)?);
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST_TYPE,
            "config": config.descriptor(),
            "layers": [layer.descriptor()],
            "annotations": labels(release),
        });
        let manifest = Blob::new(MANIFEST_TYPE, json_bytes(&manifest));
        Ok(Self { architecture: target.architecture, config, layer, manifest })
    }

    /// Writes an archive of this image alone. `manifest.json` is for older versions of Docker,
    /// which do not read the layout, and names the same blobs.
    pub(crate) fn write(&self, release: &Release, folder: &Path) -> Result {
        let version = &release.project.version;
        let mut tree = layout(release, self.descriptor(), self.blobs());
        let docker = json!([{
            "Config": self.config.path(),
            "RepoTags": [format!("ticketing-server:{version}")],
            "Layers": [self.layer.path()],
        }]);
        tree.add("manifest.json", DATA, json_bytes(&docker));
        let suffix = if self.architecture == "amd64" { "" } else { "-arm64" };
        let name = format!("ticketing-server-{version}-oci{suffix}.tar");
        write_file(folder, &name, &tree.pack(release.time_seconds)?)
    }

    fn descriptor(&self) -> Value {
        let mut descriptor = self.manifest.descriptor();
        descriptor["platform"] = json!({ "architecture": self.architecture, "os": "linux" });
        descriptor
    }

    fn blobs(&self) -> [&Blob; 3] {
        [&self.config, &self.layer, &self.manifest]
    }
}

/// Writes an archive with one index of all images, so that one tag serves every processor.
pub(crate) fn write_index(release: &Release, images: &[Image], folder: &Path) -> Result {
    let index = json!({
        "schemaVersion": 2,
        "mediaType": INDEX_TYPE,
        "manifests": images.iter().map(Image::descriptor).collect::<Vec<_>>(),
        "annotations": labels(release),
    });
    let index = Blob::new(INDEX_TYPE, json_bytes(&index));
    let blobs = images.iter().flat_map(Image::blobs).chain([&index]);
    let archive = layout(release, index.descriptor(), blobs).pack(release.time_seconds)?;
    let name = format!("ticketing-server-{}-oci-index.tar", release.project.version);
    write_file(folder, &name, &archive)
}

/// The whole root file system.
fn files(programs: &Programs, documents: &Documents) -> Tree {
    let mut tree = Tree::default();
    tree.add("ticketing-server", PROGRAM, programs.server.clone());
    tree.add("ticketing", PROGRAM, programs.command_line.clone());
    tree.add_folder(TEMPORARY_FOLDER, 0o1777, 0);
    tree.add_folder(STATE_FOLDER, 0o700, USER);
    for (name, content) in &documents.licences {
        tree.add(&format!("usr/share/doc/ticketing-server/{name}"), DATA, content.clone());
    }
    tree
}

fn config(release: &Release, target: &Target, files: &[u8]) -> Value {
    json!({
        "created": release.time,
        "architecture": target.architecture,
        "os": "linux",
        "config": {
            "User": format!("{USER}:{USER}"),
            "Entrypoint": ["/ticketing-server"],
            "ExposedPorts": { PORT: {} },
            "WorkingDir": "/",
            "Labels": labels(release),
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{}", sha256(files))] },
        "history": [{ "created": release.time, "created_by": "cargo xtask dist" }],
    })
}

fn labels(release: &Release) -> Value {
    json!({
        "org.opencontainers.image.created": release.time,
        "org.opencontainers.image.description": "Fair locks with leases and fencing tokens",
        "org.opencontainers.image.licenses": "MIT OR Apache-2.0",
        "org.opencontainers.image.revision": release.commit,
        "org.opencontainers.image.source": release.project.repository,
        "org.opencontainers.image.title": "ticketing-server",
        "org.opencontainers.image.vendor": release.project.authors,
        "org.opencontainers.image.version": release.project.version,
    })
}

/// An OCI image layout, in which the version names what `descriptor` refers to.
fn layout<'a>(
    release: &Release,
    mut descriptor: Value,
    blobs: impl IntoIterator<Item = &'a Blob>,
) -> Tree {
    let version = &release.project.version;
    descriptor["annotations"] = json!({
        "io.containerd.image.name": format!("docker.io/library/ticketing-server:{version}"),
        "org.opencontainers.image.ref.name": version,
    });
    let index = json!({ "schemaVersion": 2, "manifests": [descriptor] });
    let mut tree = Tree::default();
    tree.add("oci-layout", DATA, json_bytes(&json!({ "imageLayoutVersion": "1.0.0" })));
    tree.add("index.json", DATA, json_bytes(&index));
    for blob in blobs {
        tree.add(&blob.path(), DATA, blob.content.clone());
    }
    tree
}

fn json_bytes(value: &Value) -> Vec<u8> {
    value.to_string().into_bytes()
}
