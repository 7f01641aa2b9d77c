//! Makes the container image, without a container engine. Engines load the archive as it is.

use crate::Result;
use crate::archive::{DATA, PROGRAM, Tree, gzip};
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

pub(crate) fn make(
    release: &Release,
    target: &Target,
    programs: &Programs,
    documents: &Documents,
    folder: &Path,
) -> Result {
    let files = files(programs, documents).pack(release.time_seconds)?;
    let config = Blob::new(CONFIG_TYPE, json_bytes(&config(release, target, &files)));
    let layer = Blob::new(LAYER_TYPE, gzip(&files)?);
    let archive = archive(release, target, &config, &layer).pack(release.time_seconds)?;
    let suffix = if target.architecture == "amd64" { "" } else { "-arm64" };
    let name = format!("ticketing-server-{}-oci{suffix}.tar", release.project.version);
    write_file(folder, &name, &archive)
}

/// The whole root file system.
fn files(programs: &Programs, documents: &Documents) -> Tree {
    let mut tree = Tree::default();
    tree.add("ticketing-server", PROGRAM, programs.server.clone());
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

/// An OCI image layout. `manifest.json` is for older versions of Docker, which do not read the
/// layout, and names the same blobs.
fn archive(release: &Release, target: &Target, config: &Blob, layer: &Blob) -> Tree {
    let version = &release.project.version;
    let name = format!("ticketing-server:{version}");
    let manifest = Blob::new(
        MANIFEST_TYPE,
        json_bytes(&json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST_TYPE,
            "config": config.descriptor(),
            "layers": [layer.descriptor()],
            "annotations": labels(release),
        })),
    );
    let mut descriptor = manifest.descriptor();
    descriptor["platform"] = json!({ "architecture": target.architecture, "os": "linux" });
    descriptor["annotations"] = json!({
        "io.containerd.image.name": format!("docker.io/library/{name}"),
        "org.opencontainers.image.ref.name": version,
    });
    let index = json!({ "schemaVersion": 2, "manifests": [descriptor] });
    let docker = json!([{
        "Config": config.path(),
        "RepoTags": [name],
        "Layers": [layer.path()],
    }]);
    let mut tree = Tree::default();
    tree.add("oci-layout", DATA, json_bytes(&json!({ "imageLayoutVersion": "1.0.0" })));
    tree.add("index.json", DATA, json_bytes(&index));
    tree.add("manifest.json", DATA, json_bytes(&docker));
    for blob in [config, layer, &manifest] {
        tree.add(&blob.path(), DATA, blob.content.clone());
    }
    tree
}

fn json_bytes(value: &Value) -> Vec<u8> {
    value.to_string().into_bytes()
}
