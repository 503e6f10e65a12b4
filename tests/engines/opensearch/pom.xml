<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>holdfast.engines</groupId><artifactId>opensearch-run</artifactId><version>1</version><packaging>pom</packaging>
<!-- The script fills in the version. log4j is the version that OpenSearch 2.19.6 is built with. The compiler is for
     Launcher.java: a Java runtime has none. -->
<properties><opensearch.version>@VERSION@</opensearch.version></properties>
<dependencies>
<dependency><groupId>org.opensearch</groupId><artifactId>opensearch</artifactId><version>${opensearch.version}</version></dependency>
<dependency><groupId>org.opensearch.plugin</groupId><artifactId>transport-netty4-client</artifactId><version>${opensearch.version}</version></dependency>
<dependency><groupId>org.opensearch.plugin</groupId><artifactId>analysis-common</artifactId><version>${opensearch.version}</version></dependency>
<dependency><groupId>org.opensearch.plugin</groupId><artifactId>reindex-client</artifactId><version>${opensearch.version}</version></dependency>
<dependency><groupId>org.opensearch.plugin</groupId><artifactId>mapper-extras-client</artifactId><version>${opensearch.version}</version></dependency>
<dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-api</artifactId><version>2.25.4</version></dependency>
<dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-core</artifactId><version>2.25.4</version></dependency>
<dependency><groupId>org.eclipse.jdt</groupId><artifactId>ecj</artifactId><version>3.33.0</version></dependency>
</dependencies></project>
