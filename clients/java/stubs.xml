<?xml version="1.0" encoding="UTF-8"?>
<!-- Generates the stubs; pom.xml runs it. The protos have no options for Java, so copies get them. -->
<project default="stubs">
  <property name="protos" location="${stubs.directory}/proto"/>

  <!-- Names the class that holds the descriptor of a file. -->
  <macrodef name="descriptor">
    <attribute name="file"/>
    <attribute name="class"/>
    <sequential>
      <echo file="${protos}/safefile/@{file}.proto" append="true">option java_outer_classname = "@{class}";</echo>
    </sequential>
  </macrodef>

  <macrodef name="protoc">
    <attribute name="folder"/>
    <attribute name="into"/>
    <sequential>
      <mkdir dir="${stubs.directory}/@{into}"/>
      <apply executable="${tools.directory}/protoc.exe" parallel="true" failonerror="true">
        <arg value="--proto_path=${protos}"/>
        <arg value="--proto_path=${root.directory}/third_party/googleapis"/>
        <arg value="--plugin=protoc-gen-grpc=${tools.directory}/protoc-gen-grpc-java.exe"/>
        <arg value="--java_out=${stubs.directory}/@{into}"/>
        <arg value="--grpc_out=${stubs.directory}/@{into}"/>
        <fileset dir="${protos}/safefile/@{folder}"/>
      </apply>
    </sequential>
  </macrodef>

  <target name="stubs">
    <delete dir="${stubs.directory}"/>
    <copy todir="${protos}" encoding="UTF-8">
      <fileset dir="${root.directory}/proto" includes="safefile/**/*.proto"/>
      <filterchain>
        <replaceregex pattern="^package (.*);" replace='\0 option java_package = "dev.\1"; option java_multiple_files = true;'/>
      </filterchain>
    </copy>
    <descriptor file="v1/admin_service" class="AdminServiceProto"/>
    <descriptor file="v1/common" class="CommonProto"/>
    <descriptor file="v1/errors" class="ErrorsProto"/>
    <descriptor file="v1/file_ops_service" class="FileOpsServiceProto"/>
    <descriptor file="v1/lock_service" class="LockServiceProto"/>
    <descriptor file="v1/recovery_service" class="RecoveryServiceProto"/>
    <descriptor file="storage/v1/storage" class="StorageProto"/>
    <!-- The well-known types come with the runtime. -->
    <unzip src="${com.google.protobuf:protobuf-java:jar}" dest="${protos}">
      <patternset includes="**/*.proto"/>
    </unzip>
    <chmod dir="${tools.directory}" includes="*.exe" perm="+x"/>
    <protoc folder="v1" into="api"/>
    <protoc folder="storage" into="storage"/>
  </target>
</project>
