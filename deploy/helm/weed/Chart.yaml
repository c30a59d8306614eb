apiVersion: v2
name: weed
description: A distributed blob store for very many small files, compatible with SeaweedFS
type: application
version: 0.7.0
appVersion: "0.7.0"
