//! The places for the values of `project.toml`, except the imports of Go.

use super::files::Files;
use super::project::Project;
use super::template;

/// Files with their templates. `{{name}}` stands for a value. Every match of a template is filled,
/// and each needs at least one.
const PLACES: &[(&str, &[&str])] = &[
    (
        "Cargo.toml",
        &[
            "\nversion = \"{{version}}\"\n",
            "\nauthors = [\"{{authors}}\"]\n",
            "\nrepository = \"{{repository}}\"\n",
            "\nticketing-auth = { version = \"{{version}}\"",
            "\nticketing-client = { version = \"{{version}}\"",
            "\nticketing-wire-codec = { version = \"{{version}}\"",
        ],
    ),
    ("clients/c/CMakeLists.txt", &["project(ticketing VERSION {{version}} LANGUAGES"]),
    ("clients/c/README.md", &["cmake -S {{client}}-c-{{version}} -B", FETCH]),
    ("clients/c/vcpkg.json", VCPKG),
    ("clients/cpp/CMakeLists.txt", &["project(ticketing-cpp VERSION {{version}} LANGUAGES"]),
    ("clients/cpp/README.md", &["cmake -S {{client}}-cpp-{{version}} -B", FETCH]),
    ("clients/cpp/vcpkg.json", VCPKG),
    ("clients/csharp/README.md", &[CLONE]),
    (
        "clients/csharp/src/Ticketing.csproj",
        &[
            "<PackageId>{{client}}</PackageId>",
            "<Version>{{version}}</Version>",
            "<Authors>{{authors}}</Authors>",
            "<PackageProjectUrl>{{repository}}</PackageProjectUrl>",
            "<PackageReleaseNotes>{{files}}/clients/csharp/CHANGELOG.md<",
            "<RepositoryUrl>{{repository}}</RepositoryUrl>",
        ],
    ),
    (
        "clients/go/README.md",
        &[
            "go mod edit -replace {{go_module}}=PATH",
            "```sh\ngo mod edit -replace {{go_module}}={{repository_path}}/clients/go@",
            "go mod edit -replace \"{{go_module}}=$CLIENT\" && go mod tidy &&",
        ],
    ),
    ("clients/go/go.mod", &["module {{go_module}}\n"]),
    (
        "clients/go/gocron/README.md",
        &[
            "go mod edit -replace {{go_module}}=PATH",
            "\n  -replace {{go_module}}/gocron=PATH",
            "-replace \"{{go_module}}=$CLIENT/..\" -replace \"{{go_module}}/gocron=$CLIENT\"",
            "-require {{go_module}}/gocron@",
            "\t\"{{go_module}}\"\n\tticketingcron \"{{go_module}}/gocron\"\n",
        ],
    ),
    (
        "clients/go/gocron/go.mod",
        &[
            "\nmodule {{go_module}}/gocron\n",
            "\n\t{{go_module}} v0.0.0\n",
            "\nreplace {{go_module}} => ../\n",
        ],
    ),
    ("clients/go/gocron/crowd_test.go", LAST_IMPORT),
    ("clients/go/gocron/elector.go", LAST_IMPORT),
    ("clients/go/gocron/faults_test.go", LAST_IMPORT),
    (
        "clients/go/gocron/holds.go",
        &["\t\"{{go_module}}\"\n\t\"{{go_module}}/internal/adapter\"\n"],
    ),
    ("clients/go/gocron/key.go", &["\nimport \"{{go_module}}\"\n"]),
    ("clients/go/gocron/key_test.go", LAST_IMPORT),
    ("clients/go/gocron/locker.go", LAST_IMPORT),
    ("clients/go/gocron/scheduler_test.go", LAST_IMPORT),
    ("clients/go/gocron/server_test.go", LAST_IMPORT),
    (
        "clients/go/metrics/go.mod",
        &[
            "module {{go_module}}/metrics\n",
            "\n\t{{go_module}} v0.0.0\n",
            "\nreplace {{go_module}} => ../\n",
        ],
    ),
    (
        "clients/go/metrics/metrics_test.go",
        &[
            "\t\"{{go_module}}\"\n\t\"{{go_module}}/internal/wire\"\n",
            "\t\"{{go_module}}/internal/wire/wiretest\"\n",
        ],
    ),
    (
        "clients/java/README.md",
        &[
            "<groupId>{{maven_group}}</groupId>",
            "<version>{{version}}</version>",
            "implementation(\"{{maven_group}}:{{client}}:{{version}}\")",
            CLONE,
        ],
    ),
    (
        "clients/java/pom.xml",
        &[
            "\n  <groupId>{{maven_group}}</groupId>",
            "\n  <version>{{version}}</version>",
            "\n  <url>{{repository}}</url>",
            "<developer><name>{{authors}}</name></developer>",
            "<connection>scm:git:{{repository}}</connection>\n    <url>{{repository}}</url>",
        ],
    ),
    ("clients/java/client/pom.xml", PARENT),
    ("clients/java/junit/pom.xml", PARENT),
    (
        "clients/java/kotlin/README.md",
        &["implementation(\"{{maven_group}}:{{client}}-kotlin:{{version}}\")", CLONE],
    ),
    ("clients/java/kotlin/pom.xml", PARENT),
    ("clients/java/shedlock/README.md", DEPENDENCY),
    ("clients/java/shedlock/pom.xml", PARENT),
    ("clients/java/spring-boot/pom.xml", PARENT),
    ("clients/java/spring-integration/README.md", DEPENDENCY),
    ("clients/java/spring-integration/pom.xml", PARENT),
    (
        "clients/javascript/README.md",
        &[
            " git+{{repository}}.git\n",
            "@git+{{repository}}.git ",
            "\nrepository=\"{{repository}}.git\"",
        ],
    ),
    (
        "clients/javascript/package.json",
        &[
            "\n  \"name\": \"{{client}}\",\n  \"version\": \"{{version}}\",\n",
            "\n  \"author\": \"{{authors}}\",\n  \"homepage\": \"{{repository}}\",\n",
            "\"url\": \"git+{{repository}}.git\"",
        ],
    ),
    (
        "clients/javascript/package-lock.json",
        &[
            "\n  \"name\": \"{{client}}\",\n  \"version\": \"{{version}}\",\n",
            "\n      \"name\": \"{{client}}\",\n      \"version\": \"{{version}}\",\n",
        ],
    ),
    ("clients/python/README.md", &["\"git+{{repository}}.git#"]),
    (
        "clients/python/pyproject.toml",
        &[
            "\nname = \"{{client}}\"\nversion = \"{{version}}\"\n",
            "\nauthors = [{ name = \"{{authors}}\" }]\n",
            "\nRepository = \"{{repository}}\"\n",
            "\nDocumentation = \"{{files}}/clients/python/README.md\"\n",
            "\nChangelog = \"{{files}}/clients/python/CHANGELOG.md\"\n",
        ],
    ),
    ("clients/ruby/README.md", &[" git: \"{{repository}}.git\""]),
    ("clients/ruby/lib/ticketing/version.rb", &["VERSION = \"{{version}}\"\n"]),
    (
        "clients/ruby/ticketing-client.gemspec",
        &[
            "spec.name = \"{{client}}\"",
            "spec.authors = [\"{{authors}}\"]",
            "spec.homepage = \"{{repository}}\"",
            "\"source_code_uri\" => \"{{repository}}\"",
            "\"documentation_uri\" => \"{{files}}/clients/ruby/README.md\"",
            "\"changelog_uri\" => \"{{files}}/clients/ruby/CHANGELOG.md\"",
        ],
    ),
    ("crates/client/README.md", &[" --git {{repository}}.git\n"]),
    ("docs/src/testing.md", &["With `{{maven_group}}:ticketing-junit`"]),
    (
        "packaging/helm/ticketing/Chart.yaml",
        &[
            "\nversion: \"{{version}}\"\nappVersion: \"{{version}}\"\n",
            "\nhome: \"{{repository}}\"\n",
            "\n  handbook: \"{{files}}/docs/src/kubernetes.md\"\n",
        ],
    ),
    ("packaging/monitoring/alerts.yml", &["runbook_url: {{files}}/docs/src/runbooks.md#"]),
];

/// Templates for installs from git.
const CLONE: &str = "git clone {{repository}}.git ";
const FETCH: &str = "GIT_REPOSITORY {{repository}}.git ";

/// It needs a group of its own, or gofmt's order would depend on the module path.
const LAST_IMPORT: &[&str] = &["\n\n\t\"{{go_module}}\"\n)\n"];

/// Templates for both manifests of vcpkg.
const VCPKG: &[&str] = &["\"version\": \"{{version}}\"", "\"homepage\": \"{{repository}}\""];

/// Templates for a Maven dependency in a README.
const DEPENDENCY: &[&str] =
    &["<groupId>{{maven_group}}</groupId>", "<version>{{version}}</version>"];

/// Templates for the parent of a Maven module.
const PARENT: &[&str] =
    &["\n    <groupId>{{maven_group}}</groupId>", "\n    <version>{{version}}</version>"];

/// Fills every place.
pub(super) fn fill(files: &mut Files, project: &Project) -> Result<(), String> {
    for (path, templates) in PLACES {
        let text = files.text(path)?;
        for template in *templates {
            *text = template::fill(text, template, project).map_err(|e| format!("{path}: {e}"))?;
        }
    }
    Ok(())
}
