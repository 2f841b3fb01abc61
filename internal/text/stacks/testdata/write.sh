#!/usr/bin/env bash
# Lets real runtimes print the stacks in this folder again. It needs Go, Python 3.11, a JDK, Rust, and GCC with AddressSanitizer.
# The arguments select languages. Each program has a dependency named tree, in the place where its package manager would put it.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=/tmp/kv
mkdir "$work"
trap 'rm -rf "$work"' EXIT
cp "$here"/sources/* "$work"
cd "$work"

# save NAME COMMAND... keeps the first lines that the command prints, and replaces the folders of this machine's runtimes.
save() {
  { "${@:2}" 2>&1 || true; } | head -n 150 | sed -E "s|$(go env GOROOT)|/usr/local/go|; s|\"[^\"]*/lib/python3|\"/usr/lib/python3|" > "$here/$1.txt"
}

write_go() {
  mkdir -p vendor/example.com/tree "my store"
  printf 'package tree\n\ntype Tree struct{ root int }\n\n//go:noinline\nfunc (t *Tree) Get() int { return t.root }\n' > vendor/example.com/tree/tree.go
  printf '# example.com/tree v1.0.0\n## explicit\nexample.com/tree\n' > vendor/modules.txt
  printf 'module kv\n\ngo 1.26\n\nrequire example.com/tree v1.0.0\n' > go.mod
  cp main.go "my store"

  go build -trimpath -o trimmed main.go
  for name in index sql template overflow repeat dependency unlock assert lines closure again handler; do save "go-$name" ./trimmed $name; done
  go build -trimpath=false -o whole "my store/main.go"
  for name in sql dependency; do save "go-$name-space" ./whole $name; done
}

write_python() {
  mkdir site-packages
  printf 'def get(root):\n    return root.value\n' > site-packages/tree.py
  export PYTHONPATH=$work/site-packages
  for name in network bug comprehension generator library dependency lines recursion bug_after_network network_after_bug \
    wrapped_bug wrapped_network future group group_of_network group_in_group bug_after_group group_after_network; do
    save "python-$name" python3 node.py $name
  done
  for name in bug_after_network wrapped_bug group library; do save "python-main-$name" python3 node.py $name main; done
}

write_java() {
  javac -d classes Node.java
  for name in index library overflow lines lambda future network cause cause-lines cause-network suppressed; do
    save "java-$name" java -cp classes -XX:MaxJavaStackTraceDepth=20 kv.Node $name
  done
}

write_rust() {
  local tree=.cargo/registry/src/tree-1.0.0
  mkdir -p $tree
  echo 'pub fn get(nodes: &Vec<u64>) -> u64 { nodes[1] }' > $tree/lib.rs
  rustc -g --crate-type lib --crate-name tree $tree/lib.rs
  rustc -g --edition 2021 --crate-name kv --extern tree=libtree.rlib main.rs
  for name in index overflow unwrap map closure assert borrow dependency own-type own-trait; do save "rust-$name" env RUST_BACKTRACE=1 ./kv $name; done
  save rust-full env RUST_BACKTRACE=full ./kv overflow

  rustc -g --edition 2021 --crate-name kv --extern tree=libtree.rlib -C symbol-mangling-version=v0 main.rs
  for name in index closure; do save "rust-v0-$name" env RUST_BACKTRACE=full ./kv $name; done
}

write_c() {
  gcc -g -fsanitize=address -o node node.c
  for name in freed overflow null double-free; do save "c-$name" ./node $name; done
}

for language in ${*:-go python java rust c}; do "write_$language"; done
