# What the damage tests change rows with, past the promises of the engine and of the index.
foreach name : ['rocksdb_rows', 'index_rows']
  test_programs += executable(
    name,
    name + '.c',
    include_directories: includes,
    link_with: holdfast,
    dependencies: dependencies,
  )
endforeach
