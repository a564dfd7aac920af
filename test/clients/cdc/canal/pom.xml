<!-- Only the dependencies are used. Reader.java runs from its source. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>phxsql</groupId>
  <artifactId>test-canal</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>com.alibaba.otter</groupId>
      <artifactId>canal.parse</artifactId>
      <version>1.1.7</version>
    </dependency>
  </dependencies>
</project>
