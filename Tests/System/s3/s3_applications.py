#!/usr/bin/env python3
"""Checks what applications, proxies and setup scripts expect of a server that replaces MinIO.

    acls       an ACL never publishes, and is refused only if it would hide what is public
    settings   those that change nothing are stored, and read back
    tags       on objects and buckets, in uploads, copies and forms, and who may change them
    metadata   a listing with metadata=true, and a get that asks for tags, have what their caller may read
    version2   Signature Version 2 in a header, by botocore
    presigned  the holder of a URL of either version cannot make it do more
    origins    CORS without rules, and -allowedOrigins
    details    messages, elements and headers that clients read; MinIO's paths
    slashes    -dropLeadingSlashes
    unknown    each operation of botocore's model is served as itself, or refused
    conditions deletes compare the ETag, size and time of a listing's entries
    creators   a key with Create adds objects, and changes none
    nginx      the manual's settings pass metadata, signed headers and the reasons for refusals
    caddy      the same
    long       a long copy keeps its connection alive through both proxies, and stops without its client
    late       a copy, completion or download that fails after its 200 looks like no success, and is logged and counted

boto3 is installed under .build-s3-clients. The binary is WEED_BINARY. The servers use free ports on loopback.
"""

import base64
import contextlib
import gzip
import hashlib
import http.client
import json
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import unquote_plus
from xml.etree import ElementTree

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from search_path import ROOT
import python_tools
from cells import check
from harness import LOOPBACK
from local_cluster import Node, run_scenarios
from s3_client import S3, GatewayCluster, completion
from s3_protocol import gives, policy, signed_form, signed_url

MIB = 1 << 20
MANUAL = (ROOT / "docs/operations/proxy.md").read_text()
EVERYONE = "http://acs.amazonaws.com/groups/global/AllUsers"


def boto(s3, key="admin", **settings):
    import boto3
    from botocore.config import Config
    config = Config(retries={"total_max_attempts": 1}, **settings)
    return boto3.client("s3", "us-east-1", endpoint_url=f"http://{LOOPBACK}:{s3.port}", aws_access_key_id=key, aws_secret_access_key=f"{key}-secret", config=config)


def refused(code, call, **arguments):
    from botocore.exceptions import ClientError
    try:
        call(**arguments)
    except ClientError as error:
        check(error.response["Error"]["Code"] == code, f"{arguments}: expected {code}, got {error}")
        return error.response["Error"]
    check(False, f"{arguments} is accepted")


def post_form(s3, fields, file_type="text/plain", headers=None):
    head = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
    body = f'{head}--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\nContent-Type: {file_type}\r\n\r\ndata\r\n--b--\r\n'
    return s3.fetch("POST", "/pics", body.encode(), {"Content-Type": "multipart/form-data; boundary=b", **(headers or {})})


def acls(lab, _):
    s3 = lab.begin()
    client, stranger = boto(s3), S3(s3.port, None)
    client.create_bucket(Bucket="site", ACL="public-read", ObjectOwnership="ObjectWriter")
    for acl in {"ACL": "public-read"}, {"ACL": "public-read-write"}, {"ACL": "authenticated-read"}, {"GrantRead": f'uri="{EVERYONE}"'}:
        client.put_object(Bucket="pics", Key="a", Body=b"a", ExpectedBucketOwner="123456789012", **acl)
        client.copy_object(Bucket="pics", Key="b", CopySource="pics/a", **acl), client.create_multipart_upload(Bucket="pics", Key="c", **acl)
        client.put_object_acl(Bucket="pics", Key="a", **acl), client.put_bucket_acl(Bucket="pics", **acl)
        for method, path in ("GET", "pics/a"), ("GET", "pics/b"), ("PUT", "pics/a"), ("GET", "pics"), ("GET", "site"):
            stranger.expect("AccessDenied", method, path)
        check(b"AllUsers" not in s3.get("pics/a", query={"acl": ""}), "a private object reads back as public")
    notes = [line for line in lab.nodes[-1].log().splitlines() if "public-read" in line]
    check(sorted(re.search(r"bucket=(\w+)", line)[1] for line in notes) == ["pics", "site"], f"the log has {notes}")
    s3.expect("InvalidArgument", "PUT", "pics/a", headers={"x-amz-acl": "public"})

    s3.expect(204, "PUT", "pics", policy(), {"policy": ""}), s3.put("pics/open/a")
    documents = {key: {name: value for name, value in client.get_object_acl(Bucket="pics", Key=key).items() if name in ("Owner", "Grants")} for key in ("a", "open/a")}
    for key, document in documents.items():
        client.put_object_acl(Bucket="pics", Key=key, AccessControlPolicy=document)
    for acl in {"AccessControlPolicy": documents["a"]}, {"ACL": "authenticated-read"}, {"GrantRead": 'id="weed"'}:
        refused("NotImplemented", client.put_object_acl, Bucket="pics", Key="open/a", **acl)


def settings(lab, _):
    lab.keys(writer=["Write:pics/a/*", "Write:absent"], reader=["Read"])
    s3 = lab.begin()
    client, bucket = boto(s3), {"Bucket": "pics"}
    block = {"BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": False, "RestrictPublicBuckets": False}
    owner = {"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]}
    client.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Suspended"}), client.put_bucket_logging(**bucket, BucketLoggingStatus={})
    client.put_public_access_block(**bucket, PublicAccessBlockConfiguration=block), client.put_bucket_ownership_controls(**bucket, OwnershipControls=owner)
    client.put_bucket_notification_configuration(**bucket, NotificationConfiguration={})
    refused("NotImplemented", client.put_bucket_versioning, **bucket, VersioningConfiguration={"Status": "Enabled"})
    refused("NotImplemented", client.put_bucket_versioning, **bucket, VersioningConfiguration={"Status": "Suspended", "MFADelete": "Enabled"})
    refused("NotImplemented", client.put_public_access_block, **bucket, PublicAccessBlockConfiguration=block | {"BlockPublicPolicy": True})
    refused("NotImplemented", client.put_bucket_logging, **bucket, BucketLoggingStatus={"LoggingEnabled": {"TargetBucket": "pics", "TargetPrefix": ""}})
    found = (client.get_bucket_versioning(**bucket)["Status"], client.get_public_access_block(**bucket)["PublicAccessBlockConfiguration"],
             client.get_bucket_ownership_controls(**bucket)["OwnershipControls"])
    check(found == ("Suspended", block, owner), f"the settings read back as {found}")
    for name in "bucket_encryption", "public_access_block", "bucket_website", "bucket_replication", "bucket_ownership_controls", "bucket_tagging":
        getattr(client, f"delete_{name}")(**bucket)
        refused("NoSuchBucket", getattr(client, f"delete_{name}"), Bucket="absent")
    refused("NoSuchPublicAccessBlockConfiguration", client.get_public_access_block, **bucket)

    rules = [{"ID": "old files", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 2}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}},
             {"ID": "markers", "Status": "Enabled", "Expiration": {"ExpiredObjectDeleteMarker": True}}]
    for size in "varies_by_storage_class", "all_storage_classes_128K":
        client.put_bucket_lifecycle_configuration(**bucket, LifecycleConfiguration={"Rules": rules}, TransitionDefaultMinimumObjectSize=size)
        found = client.get_bucket_lifecycle_configuration(**bucket)
        check((found["Rules"], found["TransitionDefaultMinimumObjectSize"]) == (rules, size), f"the rules read back as {found}")
    put, head = client.put_object(**bucket, Key="tmp/a"), client.head_object(**bucket, Key="tmp/a")
    midnight = -(-int(head["LastModified"].timestamp()) // 86_400) * 86_400
    expiry = time.strftime('expiry-date="%a, %d %b %Y 00:00:00 GMT", rule-id="old%%20files"', time.gmtime(midnight + 2 * 86_400))
    check(put["Expiration"] == head["Expiration"] == expiry and "Expiration" not in client.put_object(**bucket, Key="kept"), f"the expiry is {put}")

    S3(s3.port, "writer").put("pics"), S3(s3.port, "reader").expect("AccessDenied", "PUT", "pics")
    S3(s3.port, "writer").expect("AccessDenied", "PUT", "absent"), s3.expect(404, "HEAD", "absent")


def tags(lab, random):
    lab.keys(tagger=["Tagging:pics"], reader=["Read:pics"], anonymous=["Read:pics/a"])
    s3 = lab.begin()
    client, a = boto(s3), {"Bucket": "pics", "Key": "a"}

    def tag_set(**pairs):
        return {"TagSet": [{"Key": key, "Value": value} for key, value in pairs.items()]}

    def stored(key):
        return {tag["Key"]: tag["Value"] for tag in client.get_object_tagging(Bucket="pics", Key=key)["TagSet"]}
    client.put_object(**a, Body=b"data", Tagging="owner=a+b%26%C3%A9&empty", Metadata={"m": "1"})
    before = s3.expect(200, "HEAD", "pics/a").headers
    check(stored("a") == {"owner": "a b&é", "empty": ""} and before["x-amz-tagging-count"] == "2" and "x-amz-tagging" not in before, f"the head is {before}")
    time.sleep(1)
    boto(s3, "tagger").put_object_tagging(**a, Tagging=tag_set(year="<2026> + 1%"))
    refused("AccessDenied", boto(s3, "reader").delete_object_tagging, **a), refused("AccessDenied", boto(s3, "tagger").get_object, **a)
    for wrong in tag_set(**{f"k{number}": "" for number in range(11)}), tag_set(a="x" * 257), {"TagSet": tag_set(a="1")["TagSet"] * 2}:
        refused("InvalidTag", client.put_object_tagging, **a, Tagging=wrong)
    s3.expect("InvalidTag", "PUT", "pics/a", headers={"x-amz-tagging": "a=%00"}), refused("NoSuchKey", client.put_object_tagging, Bucket="pics", Key="none", Tagging=tag_set())
    after = s3.expect(200, "GET", "pics/a")
    check(after.body == b"data" and all(after.headers[name] == before[name] for name in ("etag", "last-modified", "x-amz-meta-m")), "tags have changed the object")

    client.copy_object(Bucket="pics", Key="kept", CopySource="pics/a", MetadataDirective="REPLACE", Tagging="ignored=1")
    client.copy_object(Bucket="pics", Key="replaced", CopySource="pics/a", TaggingDirective="REPLACE", Tagging="new=1")
    client.copy_object(**a, CopySource="pics/a", MetadataDirective="REPLACE")
    query, document = s3.upload("pics/parts", random.randbytes(10), headers={"x-amz-tagging": "parts=1"})
    s3.expect(200, "POST", "pics/parts", document, query), client.delete_object_tagging(Bucket="pics", Key="replaced"), client.put_object_tagging(
        Bucket="pics", Key="parts", Tagging=tag_set(**stored("parts"), more="2")), s3.expect(200, "POST", "pics/parts", document, query)
    form = signed_form([["starts-with", "$key", ""], ["starts-with", "$tagging", ""]])
    gives(204, post_form(s3, form | {"tagging": "<Tagging><TagSet><Tag><Key>form</Key><Value>1</Value></Tag></TagSet></Tagging>"}))
    expected = {"a": (year := {"year": "<2026> + 1%"}), "kept": year, "replaced": {}, "parts": {"parts": "1", "more": "2"}, "in/a": {"form": "1"}}
    check((found := {key: stored(key) for key in s3.names("pics")}) == expected, f"the tags are {found}")

    refused("NoSuchTagSet", client.get_bucket_tagging, Bucket="pics"), boto(s3, "tagger").put_bucket_tagging(Bucket="pics", Tagging=tag_set(team="shop"))
    S3(s3.port, None).expect("AccessDenied", "GET", "pics", query={"tagging": ""})
    lab.run("backup -dir=backup")
    for restore in "bucket undelete -within=1h pics", "restore -dir=backup -bucket=pics":
        for key in expected:
            s3.expect(204, "DELETE", f"pics/{key}")
        if restore.startswith("restore"):
            s3.expect(204, "DELETE", "pics")
        lab.run(restore)
        check({key: stored(key) for key in s3.names("pics")} == expected, f"{restore} loses tags")
    check(boto(s3, "reader").get_bucket_tagging(Bucket="pics")["TagSet"] == tag_set(team="shop")["TagSet"], "the bucket's tags are lost")


def metadata(lab, _):
    lab.keys(lister=["List"], partial=["List", "Read:pics/open/*"], tagger=["List", "Tagging"], anonymous=["List"])
    s3 = lab.begin()
    stored = {"content-type": "text/x", "cache-control": "no-store", "x-amz-meta-mc-attrs": "<a> & b", "x-amz-meta-no!name": "1", "x-amz-tagging": "year=2026%20"}
    s3.put("pics/open/a", headers=stored), s3.put("pics/secret", headers=stored), s3.put("pics/plain")
    s3.expect(204, "PUT", "pics", policy(), {"policy": ""})
    headers, tagged = {"content-type": "text/x", "cache-control": "no-store", "X-Amz-Meta-Mc-Attrs": "<a> & b"}, "year=2026%20"
    nothing = None, None

    def listed(key, query):
        entries = ElementTree.fromstring(S3(s3.port, key).get("pics", query=query)).findall("{*}Version" if "versions" in query else "{*}Contents")
        return [({field.tag.split("}")[1]: field.text for field in entry.findall("{*}UserMetadata/*")} or None, entry.findtext("{*}UserTags")) for entry in entries]
    for key, expected in {"admin": [(headers, tagged), ({"content-type": "binary/octet-stream"}, None), (headers, tagged)],
                          "partial": [(headers, tagged), nothing, nothing], "tagger": [(headers, tagged), nothing, (None, tagged)],
                          "lister": [(headers, None), nothing, nothing], None: [(headers, None), nothing, nothing]}.items():
        for query in {"list-type": 2}, {"versions": ""}, {}:
            check((found := listed(key, query | {"metadata": "true"})) == expected, f"{key} gets {found} for {query}")
    check(listed("admin", {"list-type": 2}) == [nothing] * 3, "a plain listing has metadata")
    check(s3.names("pics", metadata="true", delimiter="/", max_keys=1) == ["open/", "plain", "secret"], "the pages are wrong")
    for key, asked, expected in ("admin", "ACCESS", [tagged, "1"]), ("admin", "", [None, "1"]), (None, "ACCESS", [None, None]):
        head = S3(s3.port, key).expect(200, "GET", "pics/open/a", headers={"x-amz-tagging-directive": asked} if asked else {}).headers
        check([head["x-amz-tagging"], head["x-amz-tagging-count"]] == expected, f"{key} gets {head}")


def version2(lab, random):
    s3 = lab.begin()
    client, place, data = boto(s3, signature_version="s3"), {"Bucket": "pics", "Key": "a b+é"}, random.randbytes(100)
    client.put_object(**place, Body=data, ContentType="image/png", Metadata={"m": "1"})
    upload = {"UploadId": client.create_multipart_upload(Bucket="pics", Key="parts")["UploadId"], "Bucket": "pics", "Key": "parts"}
    etag = client.upload_part_copy(**upload, PartNumber=1, CopySource=place)["CopyPartResult"]["ETag"]
    client.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    check(client.get_object(Bucket="pics", Key="parts")["Body"].read() == data, "the object has changed")
    check(len(client.list_objects(Bucket="pics")["Contents"]) == 2 and len(client.list_buckets()["Buckets"]) == 1, "a listing is wrong")
    refused("InvalidAccessKeyId", boto(s3, "stranger", signature_version="s3").get_object, **place)


def presigned(lab, _):
    from botocore.auth import HmacV1QueryAuth, S3SigV4QueryAuth
    from botocore.awsrequest import AWSRequest
    from botocore.credentials import Credentials
    s3, key = lab.begin(), Credentials("admin", "admin-secret")
    start = f"http://{LOOPBACK}:{s3.port}"
    old, new = HmacV1QueryAuth(key, 600), S3SigV4QueryAuth(key, "s3", "us-east-1", 600)

    def url(signer, method, target, headers=None):
        signer.add_auth(request := AWSRequest(method, start + target, headers))
        return request.url.removeprefix(start)
    s3.put("pics/mine/a"), s3.put("pics/theirs")
    for target in "/", "/pics?prefix=mine", "/pics?versions&prefix=mine", "/pics?uploads&prefix=mine":
        check(b"s3v4" in gives("AccessDenied", s3.fetch("GET", url(old, "GET", target))).body, "the refusal has no advice")
        gives(200, s3.fetch("GET", url(new, "GET", target)))
    mine, theirs = (f"<Delete><Object><Key>{name}</Key></Object></Delete>".encode() for name in ("mine/a", "theirs"))
    digest, other = ({"Content-MD5": base64.b64encode(hashlib.md5(body).digest()).decode()} for body in (mine, theirs))
    for signer in old, new:
        gives("AccessDenied", s3.fetch("POST", url(signer, "POST", "/pics?delete"), theirs))
        gives("AccessDenied", s3.fetch("PUT", url(signer, "PUT", "/pics?policy"), policy()))
        check(s3.fetch("POST", url(signer, "POST", "/pics?delete"), theirs, other).status == 403, "an unsigned digest counts")
        gives("BadDigest", s3.fetch("POST", bound := url(signer, "POST", "/pics?delete", digest), theirs, digest))
        gives(200, s3.fetch("POST", bound, mine, digest))
        check(s3.fetch("PUT", url(signer, "PUT", "/pics/a") + "&Content-Encoding=gzip").status == 403, "a parameter can be added")
    check(s3.names("pics") == ["theirs"], "the wrong objects are deleted")
    gives(200, s3.fetch("PUT", url(new, "PUT", "/pics/a?Content-Type=image%2Fpng"), b"a", {"Content-Type": "text/html"}))
    check(s3.expect(200, "HEAD", "pics/a").headers["content-type"] == "image/png", "a header replaces the signed type")
    # This URL has boto3's defaults.
    download = boto(s3).generate_presigned_url("get_object", {"Bucket": "pics", "Key": "a", "ResponseCacheControl": "private",
                                                              "ResponseContentDisposition": "attachment; filename=a&b"}).removeprefix(start)
    check(gives(200, s3.fetch("GET", download + "&utm_source=mail")).headers["content-disposition"] == "attachment; filename=a&b", "the name has changed")
    gives("SignatureDoesNotMatch", s3.fetch("GET", download.replace("&response-content-disposition=", "%26response-content-disposition%3D")))


def origins(lab, _):
    lab.keys(anonymous=["Read", "Write"])
    s3, origin = lab.begin(), "https://app.test"
    listed = S3(lab.gateway("-allowedOrigins=https://*.test,http://localhost:3000").port, None)

    def allows(reply):
        return reply.headers.get("access-control-allow-origin") == origin

    def preflight(target, method="PUT", names="", via=s3):
        return via.fetch("OPTIONS", target, headers={"Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": names})
    url = signed_url(s3, "PUT", "/pics/a")
    put = gives(200, s3.fetch("PUT", url, b"a", {"Origin": origin}))
    check(allows(preflight(url, names="content-type")) and allows(put) and "ETag" in put.headers["access-control-expose-headers"], "a presigned upload is refused")
    check(allows(gives("AccessDenied", s3.fetch("PUT", signed_url(s3, "PUT", "/pics/a", age=700), b"", {"Origin": origin}))), "a page cannot read an error")
    check(allows(gives(204, post_form(s3, signed_form([["starts-with", "$key", ""]]), headers={"Origin": origin}))) and allows(preflight("/pics", "POST")), "a form is refused")
    for path in "", "pics/a":
        check(allows(reply := preflight("/" + path, "GET", "authorization")) and reply.headers["access-control-max-age"] == "0", "a signed request is refused")
        check(allows(s3.expect(200, "GET", path, unsigned={"Origin": origin})), "a page cannot read a signed response")
    # A page must not reach what is open to the anonymous callers of a network by pretending to sign.
    for target, headers in ("/pics/a", {}), ("/pics/a?X-Amz-Signature=a", {}), ("/pics/none", {}):
        check(not allows(s3.fetch("GET", target, headers={"Origin": origin, **headers})), f"any page may read {target}")
        gives("AccessForbidden", preflight(target, "DELETE"))
    gives("AccessDenied", s3.fetch("DELETE", "/pics/a", headers={"Origin": origin, "Authorization": ""})), gives("AccessForbidden", preflight("/pics?delete", "POST"))
    check(allows(listed.fetch("GET", "/pics/a", headers={"Origin": origin})) and allows(preflight("/pics/a", via=listed)), "a listed origin is refused")
    check("access-control-allow-origin" not in listed.fetch("GET", "/pics/a", headers={"Origin": "https://app.other"}).headers, "another origin is allowed")

    def rules(text):
        return f"<CORSConfiguration><CORSRule><AllowedOrigin>{text}</AllowedOrigin><AllowedMethod>POST</AllowedMethod></CORSRule></CORSConfiguration>".encode()
    s3.expect("InvalidRequest", "PUT", "pics", rules(origin + "/"), {"cors": ""}), s3.put("pics", rules("https://other.test"), query={"cors": ""})
    gives("AccessForbidden", preflight(url)), s3.put("pics", rules(origin), query={"cors": ""})
    check(allows(post_form(s3, signed_form([["starts-with", "$key", ""]]), headers={"Origin": origin})), "a rule does not apply to a form")
    lab.run("s3 -allowedOrigins=app.test", code=2, says="no browser sends")


def details(lab, _):
    s3 = lab.begin()
    client = boto(s3)
    error = refused("NoSuchKey", client.get_object, Bucket="pics", Key="none")
    check(error["Message"] == "The specified key does not exist." and "no object" in error["Hint"], f"the error is {error}")
    check(refused("NoSuchBucketPolicy", client.get_bucket_policy, Bucket="pics")["Message"] == "The bucket policy does not exist", "the message differs")
    s3.put("pics/empty")
    check(s3.expect("InvalidRange", "GET", "pics/empty", headers={"range": "bytes=0-9"}).all("ActualObjectSize") == ["0"], "the size is missing")
    for prefix in "10:00+01:00/", "hour=10%3A00/", "100% done/":
        check(unquote_plus(s3.expect(200, "GET", "pics", query={"prefix": prefix, "encoding-type": "url"}).all("Prefix")[0]) == prefix, f"Java cannot page through {prefix}")
    query, document = s3.upload("pics/parts", b"a")
    s3.expect("NotImplemented", "POST", "pics/parts", document.replace(b"</Part>", b"<ChecksumSHA512>AA==</ChecksumSHA512></Part>"), query)
    s3.expect(200, "POST", "pics/parts", document.replace(b"Complete", b"Completed"), query)
    s3.expect("NoSuchUpload", "POST", "pics/parts", completion(b"other"), query), s3.expect(200, "POST", "pics/parts", document, query)
    s3.put("pics/moved", headers=(redirect := {"x-amz-website-redirect-location": "/a"})), s3.get("/")
    check(redirect.items() <= dict(s3.expect(200, "GET", "pics/moved", query={"versionId": ""}).headers).items(), "the redirect is not returned")
    s3.put("pics/named", unsigned={"Content-Disposition": "inline; filename=é", "If-Match": ""})
    head = s3.expect(200, "HEAD", "pics/named", query={"location": "de", "123": ""}).headers
    check(head["content-disposition"].encode("latin-1").decode() == "inline; filename=é", f"the head is {head}")
    s3.expect("PreconditionFailed", "PUT", "pics/named", headers={"if-match": "W/" + head["etag"]})
    s3.put("pics/named", headers={"if-modified-since": "Fri, 01 Jan 2100 00:00:00 GMT"}, query={"Content-Type": "text/x"})
    check(s3.expect(200, "HEAD", "pics/named").headers["content-type"] == "text/x", "the type in the query is lost")
    for sent, kept in ("image/png", "image/png"), ("text/HTML; charset=utf-8", "binary/octet-stream"), ("image/svg+xml", "binary/octet-stream"):
        gives(204, post_form(s3, signed_form([["starts-with", "$key", ""]]), sent))
        check(s3.expect(200, "HEAD", "pics/in/a").headers["content-type"] == kept, f"a form's {sent} is not stored as {kept}")
    for name in "live", "ready", "cluster", "cluster/read":
        gives(200, s3.fetch("GET", f"/minio/health/{name}")), gives(200, s3.fetch("HEAD", f"/minio/health/{name}"))
    gives("NotImplemented", s3.fetch("GET", "/minio/health/cluster?maintenance=true"))
    check(b"weed key" in s3.expect("NotImplemented", "PUT", "minio/admin/v3/add-user", query={"accessKey": "a"}).body, "mc admin gets no advice")
    lab.masters[0].kill(), lab.servers.pop().kill()
    lab.wait("the gateway to be unready", lambda: gives("ServiceUnavailable", s3.fetch("GET", "/minio/health/ready")))
    gives(200, s3.fetch("GET", "/minio/health/live"))


def slashes(lab, _):
    lab.keys(folder=["Admin:pics/a/*"])
    s3 = lab.begin(flags=["-dropLeadingSlashes"])
    client = boto(s3, "folder")
    client.put_object(Bucket="pics", Key="/a/1", Body=b"1"), client.copy_object(Bucket="pics", Key="//a//2", CopySource={"Bucket": "pics", "Key": "/a/1"})
    gives(204, post_form(s3, signed_form([["starts-with", "$key", ""]]) | {"key": "/a/3"}))
    listed = [item["Key"] for item in client.list_objects_v2(Bucket="pics", Prefix="/a/")["Contents"]]
    check(listed == ["a//2", "a/1", "a/3"] and s3.get("pics//a/1") == b"1", f"the keys are {listed}")
    client.delete_objects(Bucket="pics", Delete={"Objects": [{"Key": f"/{key}"} for key in listed]})
    s3.expect("InvalidArgument", "DELETE", "pics//")
    check(s3.names("pics") == [], "a batch delete keeps the slash")
    exact = S3(lab.gateway().port)
    exact.put("pics//a")
    check(exact.names("pics") == ["/a"], "the slash is dropped without the flag")


# The operations that the gateway serves, by the labels of its metrics; any other must be refused.
SERVED = {
    "listBuckets": "ListBuckets", "createBucket": "CreateBucket", "headBucket": "HeadBucket", "deleteBucket": "DeleteBucket",
    "getDefault": "GetBucket(Location|Versioning|Logging|Notification|RequestPayment|Encryption|OwnershipControls|Replication|Website)|GetPublicAccessBlock|"
                  "GetObjectLockConfiguration|(Get|List)Bucket(Accelerate|Analytics|Inventory|Metrics|IntelligentTiering|Notification)Configurations?",
    "putDefault": "PutBucket(Versioning|Logging|Notification(Configuration)?|RequestPayment|OwnershipControls|AccelerateConfiguration)|PutPublicAccessBlock",
    "deleteDefault": "DeleteBucket(Encryption|OwnershipControls|Replication|Website|(Analytics|Inventory|Metrics|IntelligentTiering)Configuration)|DeletePublicAccessBlock",
    **{f"{verb.lower()}Setting": f"{verb}Bucket(Cors|Lifecycle(Configuration)?|Policy(Status)?|Tagging)" for verb in ("Get", "Put", "Delete")},
    **{f"{verb.lower()}Tags": f"{verb}ObjectTagging" for verb in ("Get", "Put", "Delete")},
    "getACL": "Get(Bucket|Object)Acl", "putACL": "Put(Bucket|Object)Acl", "listObjects": "ListObjects(V2)?", "listVersions": "ListObjectVersions",
    "listUploads": "ListMultipartUploads", "deleteObjects": "DeleteObjects", "getObject": "(Get|Head)Object", "getObjectDefault": "GetObject(Retention|LegalHold)",
    "putObject": "(Put|Copy)Object", "deleteObject": "DeleteObject", "beginUpload": "CreateMultipartUpload", "putPart": "UploadPart(Copy)?", "listParts": "ListParts",
    "completeUpload": "CompleteMultipartUpload", "abortUpload": "AbortMultipartUpload",
}


def unknown(lab, _):
    import botocore.session
    port = lab.free_port()
    s3 = lab.begin(flags=[f"-metricsPort={port}"])
    # A client removes the bucket from the paths in its session's model, so this needs a session of its own.
    model = botocore.session.get_session().get_service_model("s3")

    def counts():
        return set(re.findall(r'weed_s3_requests_total\{operation="(\w+)",code="(\d+)"\} (\d+)', lab.request(port, "/metrics").body.decode()))
    for name in model.operation_names:
        operation = model.operation_model(name)
        path, _, fixed = operation.http["requestUri"].partition("?")
        query = dict(item.partition("=")[::2] for item in fixed.split("&") if item)
        shape = operation.input_shape
        query |= {member.serialization["name"]: "1" for field, member in (shape.members if shape else {}).items()
                  if member.serialization.get("location") == "querystring" and (field in shape.required_members or name == "ListDirectoryBuckets")}
        before = counts()
        reply = s3.send(operation.http["method"], path[1:].replace("{Bucket}", "absent").replace("{Key+}", "a"), query=query)
        ((label, _, _),) = counts() - before
        expected = [served for served, pattern in SERVED.items() if re.fullmatch(pattern, name)] or ["other"]
        check([label] == expected and (label != "other" or reply.status in (400, 501)), f"{name} is answered as {label} with {reply.status}")
    for method, path, query in ("GET", "pics", {"future": ""}), ("GET", "pics", {"events": "s3:ObjectCreated:*"}), ("DELETE", "pics", {"versioning": ""}):
        s3.expect("NotImplemented", method, path, query=query)
    s3.get("pics", query={"prefix": "", "delimiter": "", "marker": ""})
    s3.put("pics/d/a")
    s3.expect("NotImplemented", "DELETE", "pics/d/", headers={"x-minio-force-delete": "true"}), s3.expect("InvalidArgument", "DELETE", "pics/d/a", query={"partNumber": 1})
    for query in ({"list-type": 3}, {"start-after": "e"}, {"continuation-token": "ZQ"}, {"list-type": 2, "marker": "e"}, {"list-type": 2, "fetch-owner": "yes"},
                  {"versions": "", "key-marker": "a", "version-id-marker": "1"}, {"uploads": "", "key-marker": "a", "upload-id-marker": "1"}):
        s3.expect("InvalidArgument", "GET", "pics", query=query)
    s3.expect("NotImplemented", "GET", "", query={"bucket-region": "eu-west-1"})
    check(s3.expect(200, "GET", "", query={"bucket-region": "us-east-1"}).all("Buckets", "Bucket", "BucketRegion") == ["us-east-1"], "the region is missing")
    form = signed_form([["starts-with", "$key", ""], ["starts-with", "$x-minio-fanout-list", ""]])
    gives("NotImplemented", post_form(s3, form | {"x-minio-fanout-list": "{}"}))


def conditions(lab, _):
    s3 = lab.begin()
    client = boto(s3)
    for name in "abcdef":
        s3.put(f"pics/{name}", b"old")
    entries = {item["Key"]: {field: item[field] for field in ("Key", "VersionId", "ETag", "Size")} | {"LastModifiedTime": item["LastModified"]}
               for item in client.list_object_versions(Bucket="pics")["Versions"]}
    time.sleep(1)
    s3.put("pics/b", b"new"), s3.put("pics/c", b"old"), s3.put("pics/d", b"longer")
    entries["d"] = {"Key": "d", "Size": 3}
    s3.expect("InvalidArgument", "POST", "pics", b"<Delete><Object><Key>a</Key></Object><Object><Key>b</Key><Size>x</Size></Object></Delete>", {"delete": ""})
    result = client.delete_objects(Bucket="pics", Delete={"Objects": [entries[name] for name in "abcd"]})
    check([(error["Key"], error["Code"]) for error in result.get("Errors", [])] == [(name, "PreconditionFailed") for name in "bcd"], f"the result is {result}")
    for name, field, value in ("d", "IfMatchSize", 3), ("c", "IfMatchLastModifiedTime", entries["c"]["LastModifiedTime"]):
        refused("PreconditionFailed", client.delete_object, Bucket="pics", Key=name, **{field: value})
    for _ in range(2):
        client.delete_object(Bucket="pics", Key="e", IfMatchSize=3, IfMatchLastModifiedTime=entries["e"]["LastModifiedTime"])
    check(s3.names("pics") == list("bcdf"), f"{s3.names('pics')} remain")
    for path, result in ("pics/f", "PreconditionFailed"), ("pics/new", 200):
        s3.expect(result, "POST", path, query={"uploads": ""}, headers={"if-none-match": "*"})


def creators(lab, random):
    lab.keys(job=["Create:pics", "Read:pics", "Write:pics/locks/*"])
    s3, parts = lab.begin(), [random.randbytes(5 * MIB), random.randbytes(10)]
    job, data = S3(s3.port, "job"), b"".join(parts)

    def in_parts(result, path, *pieces):
        query, document = job.upload(path, *pieces)
        try:
            job.expect(result, "POST", path, document, query)
        except http.client.IncompleteRead as late:
            # A debug build on a busy machine compares the objects until after the early 200.
            check(f"<Code>{result}</Code>".encode() in late.partial, f"expected {result}, got {late.partial!r}")
    job.put("pics"), job.put("pics/whole", data, headers={"x-amz-meta-m": "1"}), in_parts(200, "pics/parts", *parts), job.put("pics/other", b"other")
    before = s3.get("pics")
    time.sleep(1)
    for path in "pics/whole", "pics/parts":
        job.put(path, data, headers={"x-amz-meta-m": "2"}), in_parts(200, path, *parts), in_parts(200, path, data)
        job.expect("AccessDenied", "PUT", path, data[:-1] + bytes([data[-1] ^ 1])), in_parts("AccessDenied", path, parts[0], bytes(10))
        job.expect("AccessDenied", "PUT", path, headers={"x-amz-copy-source": "pics/other"})
        job.expect("AccessDenied", "PUT", path, headers={"x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE"})
        job.expect("AccessDenied", "DELETE", path), job.expect("AccessDenied", "DELETE", path, query={"tagging": ""})
        gives("AccessDenied", post_form(s3, signed_form([["starts-with", "$key", ""]], "job") | {"key": path[5:]}))
    check(job.expect(200, "POST", "pics", b"<Delete><Object><Key>whole</Key></Object></Delete>", {"delete": ""}).all("Error", "Code") == ["AccessDenied"], "a batch deletes")
    foreign, document = s3.upload("pics/whole", b"a")
    job.expect("NoSuchUpload", "PUT", "pics/whole", b"other", foreign | {"partNumber": 1}), job.expect("NoSuchUpload", "POST", "pics/whole", document, foreign)
    job.expect("NoSuchUpload", "DELETE", "pics/whole", query=foreign), s3.expect(204, "DELETE", "pics/whole", query=foreign)
    check("create-only" not in s3.expect(200, "HEAD", "pics/parts").headers, "an object shows the mark of its upload")
    job.put("pics/locks/a", b"1"), job.put("pics/locks/a", b"2"), job.expect(204, "DELETE", "pics/locks/a")
    check(s3.get("pics") == before and s3.get("pics/whole") == s3.get("pics/parts") == data, "an object has changed")
    check(s3.expect(200, "HEAD", "pics/whole").headers["x-amz-meta-m"] == "1", "the metadata has changed")
    with ThreadPoolExecutor(8) as pool:
        results = list(pool.map(lambda number: job.send("PUT", "pics/race", bytes([number])).status, range(8)))
    check(sorted(results) == [200] + [403] * 7 and s3.get("pics/race") == bytes([results.index(200)]), f"a race ends with {results}")
    lab.wait("the refused uploads to be deleted", lambda: lab.stored_bytes() < 2 * len(data) + 20_000)


def start_proxy(lab, kind, gateway, heading="Behind a proxy", probe="healthz"):
    """Starts nginx or Caddy with the settings under a heading of the manual, and returns a client of it."""
    port, home = lab.free_port(), lab.base / kind
    home.mkdir()
    text = MANUAL.split(f"## {heading}\n")[1].split(f"```{kind}")[1].split("```")[0].split("\n", 1)[1].replace("127.0.0.1:8333", f"{LOOPBACK}:{gateway.port}")
    if kind == "nginx":
        folders = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        # Debian's nginx.conf turns compression on.
        text = f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; gzip on; {folders} {text.replace('listen 80', f'listen {LOOPBACK}:{port}')} }}"
        words = ["/usr/sbin/nginx", "-e", "stderr", "-p", str(home), "-c", "settings"]
    else:
        text = f"{{\nadmin off\nauto_https off\ndefault_bind {LOOPBACK}\n}}\n" + text.replace("s3.example.org", f"http://:{port}")
        words = ["env", f"HOME={home}", f"XDG_CONFIG_HOME={home}", f"XDG_DATA_HOME={home}", "caddy", "run", "--adapter=caddyfile", f"--config={home}/settings"]
    (home / "settings").write_text(text)
    lab.nodes.append(Node(words, home, port).start())
    lab.wait(kind, lambda: S3(port, None).expect(200, "GET", probe))
    return S3(port)


def through(kind, lab, random):
    s3 = start_proxy(lab, kind, lab.begin())
    client, page = boto(s3), b"<p>A page" * 100
    metadata = {"user_id": "7", "app.version": "1", "long": "x" * 2000}
    client.put_object(Bucket="pics", Key="a//b/./c é", Body=page, Metadata=metadata, ContentType="text/html", ContentDisposition="y" * 5000)
    reply = s3.expect(200, "GET", "pics/a//b/./c é", headers={"content-length": "0"}, unsigned={"Accept-Encoding": "gzip"})
    check(reply.body == page and all(reply.headers[f"x-amz-meta-{name}"] == value for name, value in metadata.items()), "the object has changed")
    s3.put("pics/packed", packed := gzip.compress(page), headers={"content-encoding": "gzip", "expect": "100-continue"})
    check(s3.get("pics/packed", unsigned={"Accept-Encoding": ""}) == packed, "the proxy unpacks an object")
    s3.put("pics/packed", b"a", headers={"expect": "100-Continue"})
    s3.expect(204, "DELETE", "pics/packed", headers={"content-length": "0", "connection": "keep-alive"})
    check(b'"upgrade" did not arrive' in s3.expect("SignatureDoesNotMatch", "GET", "pics", headers={"upgrade": "a"}).body, "the dropped header is not named")
    large = random.randbytes(20 * MIB)
    s3.put("pics/large", large)
    for _ in range(5):
        s3.expect("NoSuchBucket", "PUT", "absent/a", large)
        check(gives("AccessDenied", s3.fetch("PUT", signed_url(s3, "PUT", "/pics/a", age=700), large)).all("Message") == ["Request has expired"], "another reason")


def nginx(lab, random):
    through("nginx", lab, random)


def caddy(lab, random):
    through("caddy", lab, random)


def website(lab, _):
    s3 = lab.begin()
    lab.run(re.search(r"weed (bucket create site.*)", MANUAL)[1])
    lab.run("bucket set pics -public")
    for name in "site/index.html", "site/blog/index.html", "site/a b?.css", "site/404.html", "pics/other", "pics/a\nb":
        s3.put(name, name.encode())
    site = start_proxy(lab, "nginx", s3, "Host a website", "index.html")
    for path, status, name in [("/", 200, "index.html"), ("/blog/", 200, "blog/index.html"), ("/?acl", 200, "index.html"), ("/a%20b%3F.css?v=1", 200, "a b?.css"),
                               ("/absent", 404, "404.html"), ("/pics/other", 404, "404.html"), ("/pics/a%0Ab", 404, "404.html")]:
        reply = site.fetch("GET", path, b"", {"Authorization": "Basic YTpi"})
        check((reply.status, reply.body) == (status, f"site/{name}".encode()), f"{path} gives {reply.status} {reply.body[:200]}")
    check([site.fetch(*request).status for request in [("GET", "/%2e%2e/pics/other"), ("DELETE", "/index.html")]] == [400, 403], "the proxy passes on too much")


def begin(via, method, path, body=b"", version="HTTP/1.1", **options):
    """Sends a request, and returns its open connection."""
    connection = http.client.HTTPConnection(LOOPBACK, via.port, timeout=60)
    connection._http_vsn_str = version
    sender = S3(via.port)
    sender.fetch = lambda *request: connection.request(*request)
    sender.send(method, path, body, **options)
    return connection


def long(lab, random):
    s3, data = lab.begin(), random.randbytes(5 * MIB)
    s3.put("pics/a", data)
    query, document = s3.upload("pics/parts", b"a")
    routes = {"direct": s3, "nginx": start_proxy(lab, "nginx", s3), "caddy": start_proxy(lab, "caddy", s3)}
    lab.servers[0].pause()
    with contextlib.ExitStack() as stack:
        stack.callback(lab.servers[0].resume)
        pending = {name: begin(via, "PUT", f"pics/{name}", headers={"x-amz-copy-source": "pics/a"}) for name, via in (routes | {"left": s3}).items()}
        pending["parts"] = begin(s3, "POST", "pics/parts", document, query=query)
        # The server is frozen until each response has begun, and has had a blank.
        responses = {name: connection.getresponse() for name, connection in pending.items()}
        starts = {name: response.readline() + response.read(1) for name, response in responses.items()}
        check(set(starts.values()) == {b'<?xml version="1.0" encoding="UTF-8"?>\n '}, f"the responses begin with {starts}")
        responses.pop("left").close(), pending["left"].close()
    ends = {name: re.match(rb" *<(\w+)", response.read())[1].decode() for name, response in responses.items()}
    check(ends == dict.fromkeys(routes, "CopyObjectResult") | {"parts": "CompleteMultipartUploadResult"}, json.dumps(ends))
    lab.wait("the abandoned copy to be deleted", lambda: lab.stored_bytes() < 4 * len(data) + 20_000)
    check(s3.names("pics") == sorted(["a", "parts", *routes]) and all(s3.get(f"pics/{name}") == data for name in routes), "the copies are wrong")


def late(lab, _):
    port = lab.free_port()
    s3 = lab.begin(flags=[f"-metricsPort={port}"])
    gateway, source = lab.nodes[-1], {"x-amz-copy-source": "pics/none"}
    query, _ = s3.upload("pics/parts", b"a")
    routes = {"direct": s3, "nginx": start_proxy(lab, "nginx", s3), "caddy": start_proxy(lab, "caddy", s3)}
    lab.servers[0].pause()
    with contextlib.ExitStack() as stack:
        stack.callback(lab.servers[0].resume)
        pending = {name: begin(via, "PUT", "pics/copy", headers=source) for name, via in routes.items()}
        pending["HTTP/1.0"] = begin(s3, "PUT", "pics/copy", version="HTTP/1.0", headers=source)
        pending["completion"] = begin(s3, "POST", "pics/parts", completion(b"other"), query=query)
        responses = {name: connection.getresponse() for name, connection in pending.items()}
    for name, response in responses.items():
        try:
            body, is_broken = response.read(), False
        except http.client.IncompleteRead as error:
            body, is_broken = error.partial, True
        check(response.status == 200 and (is_broken or name not in ("direct", "completion")), f"{name}: the response {response.status} ends normally")
        check(name in ("nginx", "caddy") or b"<Error><Code>" in body, f"{name}: {body} has no reason")
        with contextlib.suppress(ElementTree.ParseError):
            check(False, f"{name}: the response is a whole {ElementTree.fromstring(body).tag}")
    lab.wait("the reasons in the log", lambda: "NoSuchKey" in gateway.log() and "InvalidPart" in gateway.log())
    metrics = lab.request(port, "/metrics").body
    check(b'{operation="putObject",code="404"} 4' in metrics and b'{operation="completeUpload",code="400"} 1' in metrics, "the failures are not counted")

    s3.put("pics/large", bytes(20 * MIB) + b"the-last-chunk")
    lab.stop(server := lab.servers[0])
    for path in server.directory.glob("s3_*.dat"):
        path.write_bytes(path.read_bytes().replace(b"the-last-chunk", b"THE-last-chunk"))
    lab.join(server)
    with contextlib.suppress(http.client.IncompleteRead):
        check(False, f"the download of a damaged object ends with {s3.send('GET', 'pics/large').status}")
    lab.wait("the download in the log", lambda: "path=/pics/large" in gateway.log())
    check(b'{operation="getObject",code="500"} 1' in lab.request(port, "/metrics").body, "the broken download is not counted")


if __name__ == "__main__":
    python_tools.enter("s3-clients", "boto3==1.43.11")
    run_scenarios("s3-applications", __doc__, [acls, settings, tags, metadata, version2, presigned, origins, details, slashes, unknown, conditions, creators, nginx, caddy, website, long, late], GatewayCluster)
