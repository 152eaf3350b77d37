import java.io.FileReader;
import java.util.Properties;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.DataTypes;
import org.apache.flink.table.api.Schema;
import org.apache.flink.table.api.TableDescriptor;
import org.apache.flink.table.api.TableEnvironment;

/** Runs a query in this process. Takes files with Flink's config, the sink's, and the query. */
public class FlinkQuery {
  public static void main(String[] args) throws Exception {
    var config = new Configuration();
    load(args[0]).forEach((name, value) -> config.setString((String) name, (String) value));
    var tables = TableEnvironment.create(config);
    var query = load(args[2]);
    for (var statement : query.getProperty("tables").split(";")) tables.executeSql(statement);
    var result = tables.sqlQuery(query.getProperty("select"));
    var key = java.util.List.of(query.getProperty("key").split(","));
    var isUpdated = !key.contains("");
    var schema = Schema.newBuilder();
    for (var column : result.getResolvedSchema().getColumns()) {
      var type = DataTypes.of(column.getDataType().getLogicalType().asSerializableString());
      schema.column(column.getName(), key.contains(column.getName()) ? type.notNull() : type);
    }
    if (isUpdated) schema.primaryKey(key);
    var sink = TableDescriptor.forConnector(isUpdated ? "upsert-kafka" : "kafka");
    load(args[1]).forEach((name, value) -> sink.option((String) name, (String) value));
    result.executeInsert(sink.schema(schema.build()).build()).await();
  }

  private static Properties load(String file) throws Exception {
    var properties = new Properties();
    try (var reader = new FileReader(file)) {
      properties.load(reader);
    }
    return properties;
  }
}
