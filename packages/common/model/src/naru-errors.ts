/** An error outside the Kafka protocol, listed by `naru errors` and docs/reference/ERRORS.md. */
export interface NaruErrorEntry {
  readonly code: string
  readonly name: string
  readonly meaning: string
  /** The suggested fix, used as the default hint. */
  readonly remedy: string
}

/** Entries are [code, meaning, remedy]. Codes are stable because scripts depend on them. */
const table = {
  UNKNOWN_KEY: [
    'NARU-CFG-001',
    'Unknown configuration key',
    'Correct the name: docs/reference/CONFIG.md lists every key',
  ],
  UNSUPPORTED_CONFIG: [
    'NARU-CFG-002',
    'The configuration requires a feature that this version does not support',
    'Remove the setting; it cannot be ignored safely',
  ],
  INVALID_SETTING: [
    'NARU-CFG-003',
    'A configuration value or properties line is invalid',
    'Correct the value: docs/reference/CONFIG.md lists the valid values',
  ],
  UNREADABLE_CONFIGURATION: [
    'NARU-CFG-004',
    'The configuration file cannot be read',
    'Pass the path of a readable properties file',
  ],
  USAGE: [
    'NARU-CLI-001',
    'Invalid command-line arguments; no request was sent',
    'Run the command with --help for usage',
  ],
  NOT_CONFIRMED: [
    'NARU-CLI-002',
    'A destructive or disruptive command was not confirmed; nothing was changed',
    'Confirm it on a terminal, or add --yes',
  ],
  INVALID_LINE: [
    'NARU-CLI-003',
    'An input line cannot be parsed as a record',
    'Correct the line; the lines before it were sent',
  ],
  UNREADABLE_INPUT: [
    'NARU-CLI-004',
    'The input cannot be read',
    'Specify an existing file, or - for standard input',
  ],
  INTERRUPTED: [
    'NARU-CLI-005',
    'The command was interrupted before it completed',
    'Records reported as written were acknowledged; rerun the command for the rest',
  ],
  INVALID_RESOURCES: [
    'NARU-CLI-006',
    'A resource file is invalid, or the cluster would reject it; nothing was changed',
    'Correct the listed lines: docs/reference/RESOURCE-FILES.md describes the format',
  ],
  HEALTH_UNKNOWN: [
    'NARU-CLI-007',
    'No health check fails, but some could not be run',
    'Grant the permission, or add the listener, that the message names',
  ],
  PLAN_REJECTED: [
    'NARU-SCL-001',
    'The moves would not keep the replication factor, do not fit the disks, or include an offline partition',
    'Add brokers or disk space, or restore the partition',
  ],
  MOVES_CANCELLED: [
    'NARU-SCL-002',
    'Another client cancelled or replaced the moves',
    'Run the command again to plan from the current assignment',
  ],
  NOT_DRAINED: [
    'NARU-SCL-003',
    'A broker still has replicas after its moves have completed',
    'Run the command again, as a user who may describe every topic',
  ],
  BROKER_EXITED: [
    'NARU-DEV-001',
    'A broker started by `naru dev`, or a shard of `naru start`, exited unexpectedly',
    'Check the end of the broker log for the cause',
  ],
  FEWER_BROKERS: [
    'NARU-DEV-003',
    'The data directory contains more brokers than were requested',
    'Start all brokers, or create a new cluster with --directory',
  ],
  BROKER_KILLED: [
    'NARU-DEV-004',
    'A broker did not shut down in time and was killed by `naru dev` or by its supervisor',
    'Acknowledged records are on disk and are recovered at the next startup',
  ],
  SERVICE_EXITED: [
    'NARU-DEV-005',
    'A service of `naru dev --with` exited during startup',
    'Check the end of the service log for the cause',
  ],
  INSTALLATION_FAILED: [
    'NARU-DEV-006',
    'npm could not install the packages that a command or a service needs',
    "Correct the cause in npm's output, and run the command again",
  ],
  GUARANTEE_VIOLATED: [
    'NARU-DEM-001',
    'A demo detected a lost, duplicated, reordered or rejected record',
    'Report a bug with the output: a single broker failure must never cause this',
  ],
  NO_RECOVERY: [
    'NARU-DEM-002',
    'A demo could not start, or timed out because the cluster made no progress',
    'Diagnose with `naru cluster health` and `naru events`',
  ],
  BROKERS_NOT_LOCAL: [
    'NARU-DEM-003',
    'The demo controls only the brokers of `naru dev` or of Docker Compose',
    'Use --temporary, or start a cluster on this machine with `naru dev` or `docker compose up`',
  ],
  DEMO_SETUP_FAILED: [
    'NARU-DEM-004',
    'A demo could not download its data, or a service failed its request',
    'Check that npm can reach its registry; otherwise, report a bug with the output',
  ],
  DIRECTORY_LOCKED: [
    'NARU-DIR-001',
    'The directory is locked by another process',
    'Stop the other broker, or use another directory',
  ],
  METADATA_CORRUPT: [
    'NARU-DIR-002',
    'The metadata on disk is corrupt',
    'Replace the disk or restore a backup, as described in docs/guides/RECOVERY.md',
  ],
  IDENTITY_MISMATCH: [
    'NARU-DIR-003',
    'The directory belongs to another node or cluster',
    'Use the directory of this node, or correct node.id; see docs/guides/RECOVERY.md',
  ],
  APPEND_FAILED: [
    'NARU-DIR-004',
    'The metadata cannot be written',
    'Check free disk space, permissions and the kernel log',
  ],
  UNUSABLE_DIRECTORY: [
    'NARU-DIR-005',
    'A directory cannot be created, read or written',
    'Use a healthy disk that is not mounted read-only, and let the user of the process write to the directory: chown -R USER DIRECTORY. The default image runs as user 10001, unless you choose another',
  ],
  UNSUPPORTED_DIRECTORY: [
    'NARU-DIR-006',
    'The directory was written by Apache Kafka or Redpanda, or by a version that is too old or too new',
    'Upgrade old data as the message describes, or use an empty directory or the program that wrote it',
  ],
  OVERLAPPING_DIRECTORIES: [
    'NARU-DIR-007',
    'Two directories are identical, nested, or copies of each other',
    'Correct log.dirs',
  ],
  DIRECTORY_MISSING: [
    'NARU-DIR-008',
    'A disk or the metadata log of this broker is missing',
    'Mount the disk, or replace it as described in docs/guides/RECOVERY.md',
  ],
  METADATA_SUPERSEDED: [
    'NARU-DIR-009',
    'The quorum was recovered without the metadata of this broker',
    'Run naru quorum rejoin, as described in docs/guides/RECOVERY.md',
  ],
  RECOVERY_REJECTED: [
    'NARU-DIR-010',
    'This broker cannot recover or rejoin the quorum in the present state',
    'Follow the steps in docs/guides/RECOVERY.md',
  ],
  FEWER_SHARDS: [
    'NARU-DIR-011',
    'The log directories hold replicas of more shards than were requested',
    'Start all shards, and move the replicas off those that are to go; see docs/guides/SIZING.md#shards',
  ],
  ADDRESS_IN_USE: [
    'NARU-NET-001',
    'The address is already in use',
    'Stop the other process, or choose another port: naru dev --port, naru start --set listeners=…',
  ],
  CONNECTION_REFUSED: [
    'NARU-NET-002',
    'No process is listening on the address',
    'Start the broker, or correct the address',
  ],
  UNKNOWN_HOST: [
    'NARU-NET-003',
    'The host name cannot be resolved',
    'Check the host name and the DNS configuration',
  ],
  TLS_ON_PORT: [
    'NARU-NET-004',
    'The port speaks TLS, and the connection is plaintext',
    'Enable TLS in the client: security.protocol=SSL or SASL_SSL',
  ],
  HTTP_ON_PORT: [
    'NARU-NET-005',
    'The port belongs to an HTTP server',
    "Use the broker's Kafka port, which is 9092 by default",
  ],
  NOT_KAFKA: [
    'NARU-NET-006',
    'The port belongs to a program that does not speak the Kafka protocol',
    "Use the broker's Kafka port, which is 9092 by default",
  ],
  NO_ROUTE: [
    'NARU-NET-007',
    'The address cannot be reached over the network',
    'Check the address, network and firewall',
  ],
  CLOSED_WITHOUT_RESPONSE: [
    'NARU-NET-008',
    'The server accepted the connection and closed it without a response',
    'Verify that the port is a Kafka listener with the same security.protocol, and check the broker log',
  ],
  ADVERTISED_ADDRESS: [
    'NARU-NET-009',
    'A broker advertises an address that this client cannot reach',
    'Set advertised.listeners of the broker to an address that its clients can reach',
  ],
  REQUEST_TIMEOUT: [
    'NARU-NET-010',
    'The request timed out; its outcome is unknown',
    'Check the cluster (naru cluster health), or increase --timeout',
  ],
  INVALID_ADDRESS: [
    'NARU-NET-011',
    'An address is malformed',
    'Use a comma-separated list of host:port',
  ],
  CONNECTION_LOST: [
    'NARU-NET-012',
    'The connection closed before the response arrived; the outcome of the request is unknown',
    'Check the broker, and verify whether the request took effect before retrying',
  ],
  MALFORMED_RESPONSE: [
    'NARU-NET-013',
    'A broker sent a malformed response',
    'Report a bug with the broker implementation and version',
  ],
  UNUSABLE_ADDRESS: [
    'NARU-NET-014',
    'The broker cannot listen on the address',
    'Use a local address and a port that this user may bind',
  ],
  AUTHENTICATION_FAILED: [
    'NARU-SEC-001',
    'The broker rejected the login',
    'Check the credentials and sasl.mechanism, and the audit log of the broker',
  ],
  TLS_HANDSHAKE_FAILED: [
    'NARU-SEC-002',
    'The TLS handshake failed',
    'Check that the port uses TLS, and that the certificate is trusted, current and names the host',
  ],
  MIRROR_UNAVAILABLE: [
    'NARU-MIR-001',
    'The mirror worker cannot be reached',
    'Start it with `naru mirror start`, or set --url or MIRROR_URL',
  ],
  MIRROR_REJECTED: [
    'NARU-MIR-002',
    'The mirror worker rejected the request (for example, a promotion before catching up)',
    '`naru mirror status` shows the mirrors and their lag; docs/guides/MIRRORING.md describes failback',
  ],
  CONNECT_UNAVAILABLE: [
    'NARU-CON-001',
    'The Connect worker cannot be reached',
    'Start it with `naru connect start`, or set --url or CONNECT_URL',
  ],
  CONNECT_REJECTED: [
    'NARU-CON-002',
    'The Connect worker rejected the request (for example, an unknown or existing connector)',
    '`naru connect list` lists the connectors',
  ],
  INVALID_CONNECTOR: [
    'NARU-CON-003',
    'The config of a connector is invalid',
    'Correct the config: docs/reference/services/connect.md links to the keys of each connector',
  ],
  CONNECTOR_FAILED: [
    'NARU-CON-004',
    'A task of the connector failed, and will not restart by itself',
    'Remove the cause and run the connector again; it resumes from its committed offsets',
  ],
  REGISTRY_UNAVAILABLE: [
    'NARU-SCH-001',
    'The schema registry cannot be reached, or cannot serve requests',
    'Start it with `naru registry start`, or set --registry or SCHEMA_REGISTRY_URL',
  ],
  REGISTRY_REJECTED: [
    'NARU-SCH-002',
    'The schema registry rejected the request (for example, unknown subject or read-only mode)',
    '`naru schema list --deleted` lists the subjects',
  ],
  INVALID_SCHEMA: [
    'NARU-SCH-003',
    'A schema is malformed or exceeds a limit',
    'Check the schema, its type and its references',
  ],
  INCOMPATIBLE_SCHEMA: [
    'NARU-SCH-004',
    "A schema violates its subject's compatibility level",
    'Change the schema as described, or use a new subject',
  ],
  SQL_SERVER_UNAVAILABLE: [
    'NARU-SQL-001',
    'The SQL server cannot be reached, or has closed the connection',
    'Start it with `naru sql start`, or set --server or NARU_SQL_URL; --batch needs no server',
  ],
  SQL_REJECTED: [
    'NARU-SQL-002',
    'A SQL statement is invalid or has failed',
    'The server speaks the SQL of ksqlDB, and --batch that of DuckDB',
  ],
  UNSUPPORTED_API: [
    'NARU-API-001',
    'The broker does not support an API that the command requires',
    'Use a newer broker',
  ],
  OVERLOADED: [
    'NARU-API-002',
    'The producer buffer is full',
    'Await earlier sends, or raise bufferMemory',
  ],
  CLOSED: ['NARU-API-003', 'The client was closed', 'Create a new client'],
  NO_GRPC: [
    'NARU-API-004',
    'The command requires gRPC, but no reachable broker has a gRPC listener',
    'Set naru.grpc.listeners on a broker; see docs/reference/CONFIG.md',
  ],
} as const

export type NaruErrorName = keyof typeof table

/** All Naru-specific errors by name. */
export const naruErrors = Object.fromEntries(
  Object.entries(table).map(([name, [code, meaning, remedy]]) => [
    name,
    { code, name, meaning, remedy },
  ]),
) as { readonly [N in NaruErrorName]: NaruErrorEntry & { readonly name: N } }
