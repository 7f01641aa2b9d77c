// A separate module keeps this folder and its dependency out of the client's module.
module scripts

go 1.27

require golang.org/x/mod v0.44.0
