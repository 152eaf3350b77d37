# The build context is the root of the repository, because go.mod refers to clients/go.
FROM golang:1.27 AS build
WORKDIR /source/examples/shop/writer
COPY clients/go /source/clients/go
COPY examples/shop/writer/go.mod examples/shop/writer/go.sum ./
RUN go mod download
COPY examples/shop/writer/main.go ./
RUN CGO_ENABLED=0 go build -o /writer

FROM scratch
COPY --from=build /writer /writer
USER 10001
CMD ["/writer"]
