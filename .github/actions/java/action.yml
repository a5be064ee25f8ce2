name: Java
description: Java and Maven, for the tests of Java frameworks and Keycloak.
runs:
  using: composite
  steps:
    - uses: actions/setup-java@be666c2fcd27ec809703dec50e508c2fdc7f6654 # v5.2.0
      with:
        distribution: temurin
        java-version: "25"
    # The runner's Maven may be older, and only downloads this one.
    - shell: bash
      working-directory: ${{ runner.temp }}
      run: |
        version=3.10.3
        mvn -q -B dependency:copy "-Dartifact=org.apache.maven:apache-maven:$version:tar.gz:bin" -DoutputDirectory=.
        tar -xzf "apache-maven-$version-bin.tar.gz"
        echo "$PWD/apache-maven-$version/bin" >> "$GITHUB_PATH"
