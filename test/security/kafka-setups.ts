/** The shapes of secured setups for the Apache, Confluent and Bitnami images. */

export interface KafkaSetup {
  readonly title: string
  /** `CLIENT_PORT`, `OTHER_PORT`, `QUORUM_PORT` and `ROOT` are replaced. */
  readonly environment: Readonly<Record<string, string>>
  /** Text, or a store that `JavaFormats.java` wrote, by path. */
  readonly files: Readonly<Record<string, string | { readonly store: string }>>
  /** The protocol of the client's listener. */
  readonly protocol: string
  /** The mechanism with which `app` logs in. */
  readonly mechanism?: string
}

const plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const providers = 'org.apache.kafka.common.config.provider'

function node(prefix: string, listener: string, protocol: string, controller = 'PLAINTEXT') {
  const variables = {
    NODE_ID: '1',
    PROCESS_ROLES: 'broker,controller',
    CONTROLLER_QUORUM_VOTERS: '1@127.0.0.1:QUORUM_PORT',
    CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    LISTENERS: `${listener}://127.0.0.1:CLIENT_PORT,INNER://127.0.0.1:OTHER_PORT,CONTROLLER://127.0.0.1:QUORUM_PORT`,
    ADVERTISED_LISTENERS: `${listener}://127.0.0.1:CLIENT_PORT,INNER://127.0.0.1:OTHER_PORT`,
    LISTENER_SECURITY_PROTOCOL_MAP: `${listener}:${protocol},INNER:${protocol},CONTROLLER:${controller}`,
    INTER_BROKER_LISTENER_NAME: 'INNER',
  }
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [`${prefix}_${name}`, value]),
  )
}

export const kafkaSetups: readonly KafkaSetup[] = [
  {
    title: 'JKS stores and password files in /etc/kafka/secrets',
    protocol: 'SSL',
    environment: {
      ...node('KAFKA', 'SSL', 'SSL'),
      KAFKA_SSL_KEYSTORE_FILENAME: 'server.jks',
      KAFKA_SSL_KEYSTORE_LOCATION: '/replaced/by/the/filename',
      KAFKA_SSL_KEYSTORE_CREDENTIALS: 'store',
      KAFKA_SSL_KEY_CREDENTIALS: 'key',
      KAFKA_SSL_TRUSTSTORE_FILENAME: 'trust.jks',
      KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'store',
      KAFKA_SSL_CLIENT_AUTH: 'required',
      KAFKA_AUTHORIZER_CLASS_NAME: 'kafka.security.authorizer.AclAuthorizer',
      KAFKA_SUPER_USERS: 'User:CN=broker',
    },
    files: {
      'etc/kafka/secrets/server.jks': { store: 'keystore.jks' },
      'etc/kafka/secrets/trust.jks': { store: 'truststore.jks' },
      'etc/kafka/secrets/store': 'store-secret\n',
      'etc/kafka/secrets/key': 'key-secret\n',
    },
  },
  {
    title: "a JAAS file with a listener's own section, and a SASL controller",
    protocol: 'SASL_PLAINTEXT',
    mechanism: 'PLAIN',
    environment: {
      ...node('KAFKA', 'OUTER_HOST', 'SASL_PLAINTEXT', 'SASL_PLAINTEXT'),
      NARU_CLIENT_LISTENER_NAME: 'OUTER_HOST',
      KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN',
      KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL: 'PLAIN',
      KAFKA_OPTS: '-Xss1m -Djava.security.auth.login.config=ROOT/jaas.conf',
    },
    files: {
      'jaas.conf': `// Brokers
        KafkaServer { ${plain} username="b" password="b" user_b="b" user_app="wrong"; };
        outer_host.KafkaServer { ${plain} /* Applications */ user_app="app-secret"; };`,
    },
  },
  {
    title: 'config providers, a folded JAAS value, cipher suites and PKCS#12 declared as JKS',
    protocol: 'SASL_SSL',
    mechanism: 'PLAIN',
    environment: {
      ...node('KAFKA', 'OUTER', 'SASL_SSL', 'SASL_SSL'),
      NARU_CLIENT_LISTENER_NAME: 'OUTER',
      APP_PASSWORD: 'app-secret',
      KAFKA_CONFIG_PROVIDERS: 'vars,file,mounted',
      KAFKA_CONFIG_PROVIDERS_VARS_CLASS: `${providers}.EnvVarConfigProvider`,
      KAFKA_CONFIG_PROVIDERS_FILE_CLASS: `${providers}.FileConfigProvider`,
      KAFKA_CONFIG_PROVIDERS_MOUNTED_CLASS: `${providers}.DirectoryConfigProvider`,
      KAFKA_SSL_KEYSTORE_TYPE: 'JKS',
      KAFKA_SSL_KEYSTORE_LOCATION: `\${file:ROOT/paths.properties:keystore}`,
      KAFKA_SSL_KEYSTORE_PASSWORD: `\${mounted:ROOT:password}`,
      KAFKA_SSL_CIPHER_SUITES: 'TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384',
      KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN',
      KAFKA_LISTENER_NAME_OUTER_PLAIN_SASL_JAAS_CONFIG: `${plain} \\ user_app=\\"\${vars:APP_PASSWORD}\\";\n`,
    },
    files: {
      'server.jks': { store: 'one-password.pkcs12' },
      'paths.properties': 'keystore=ROOT/server.jks',
      password: 'store-secret',
    },
  },
  {
    title: "Bitnami's users, with SCRAM on the controller listener",
    protocol: 'SASL_PLAINTEXT',
    mechanism: 'SCRAM-SHA-512',
    environment: {
      ...node('KAFKA_CFG', 'SASL_PLAINTEXT', 'SASL_PLAINTEXT', 'SASL_PLAINTEXT'),
      NARU_CLIENT_LISTENER_NAME: 'SASL_PLAINTEXT',
      KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: 'SCRAM-SHA-512',
      KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: 'SCRAM-SHA-512',
      KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512',
      KAFKA_CLIENT_USERS: 'other,app',
      KAFKA_CLIENT_PASSWORDS_FILE: 'ROOT/passwords',
      KAFKA_CONTROLLER_PASSWORD: 'controller-secret',
      KAFKA_INTER_BROKER_PASSWORD: 'broker-secret',
    },
    files: { passwords: 'other-secret,app-secret\n' },
  },
  {
    title: "Bitnami's mounted JKS stores, without passwords for brokers",
    protocol: 'SASL_SSL',
    mechanism: 'PLAIN',
    environment: {
      ...node('KAFKA_CFG', 'OUTER', 'SASL_SSL', 'SASL_PLAINTEXT'),
      KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: 'PLAIN',
      KAFKA_CLIENT_USERS: 'app',
      KAFKA_CLIENT_PASSWORDS: 'app-secret',
      KAFKA_CERTIFICATE_PASSWORD: 'store-secret',
    },
    files: {
      'opt/bitnami/kafka/config/certs/kafka.keystore.jks': { store: 'one-password.jks' },
      'opt/bitnami/kafka/config/certs/kafka.truststore.jks': { store: 'truststore.jks' },
    },
  },
  {
    title: "Bitnami's mounted PEM files, which require a client certificate by default",
    protocol: 'SSL',
    environment: { ...node('KAFKA_CFG', 'OUTER', 'SSL', 'SSL'), KAFKA_TLS_TYPE: 'PEM' },
    files: {
      'bitnami/kafka/config/certs/kafka.keystore.pem': { store: 'broker.crt' },
      'bitnami/kafka/config/certs/kafka.keystore.key': { store: 'broker.key' },
      'bitnami/kafka/config/certs/kafka.truststore.pem': { store: 'ca.pem' },
    },
  },
]
