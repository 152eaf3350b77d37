/** The listener name under which a broker registers its gRPC endpoint. */
export const grpcListener = 'naru.grpc'

/** The same for the gRPC port that serves the clients of one Kafka listener. */
export const grpcListenerFor = (kafkaListener: string) => `${grpcListener}.${kafkaListener}`
