apiVersion: naru/v1
topics:
  orders:
    partitions: 6
users:
  shop:
    password: ${secret:SHOP_PASSWORD}
acls:
  - principal: User:shop
    operations: [READ, WRITE]
    topics: [orders]
