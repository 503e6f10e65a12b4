executable(
  'simulation',
  files('belongings.c', 'checks.c', 'clients.c', 'failover.c', 'fibers.c', 'filing.c', 'followers.c', 'sending.c', 'sharing.c', 'simulation.c', 'worlds.c'),
  include_directories: [includes, include_directories('..')],
  link_with: [testing, holdfast],
  dependencies: dependencies,
)
