/** The listener name under which a broker registers its gRPC endpoint. */
export const grpcListener = 'naru.grpc'
