/** All brokers of `naru dev` and of `docker-compose.yml`, since any one of them may be down. */
export const defaultBootstrap = 'localhost:9092,localhost:9093,localhost:9094'
