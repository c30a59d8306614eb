"""Stores, reads and deletes a file with the client that openapi-python-client generates from openapi.yaml."""

from io import BytesIO

from weed_client import Client
from weed_client.api.files import assign, delete_file, lookup, read_file, upload_file
from weed_client.models import LookupRead
from weed_client.types import File


def volume_server(address, response):
    """Returns a client that sends the token from the master's response, if there is one."""
    token = response.headers.get("Authorization")
    return Client(f"http://{address}", headers={"Authorization": token} if token else {})


master = Client("http://127.0.0.1:9333")

assigned = assign.sync_detailed(client=master)
assert assigned.status_code == 200, assigned.content
fid = assigned.parsed.fid
server = volume_server(assigned.parsed.public_url, assigned)
print(upload_file.sync_detailed(fid, client=server, body=File(BytesIO(b"hello"))).status_code)

found = lookup.sync_detailed(client=master, file_id=fid, read=LookupRead.YES)
server = volume_server(found.parsed.locations[0].public_url, found)
print(read_file.sync_detailed(fid, client=server).content)

found = lookup.sync_detailed(client=master, file_id=fid)
server = volume_server(found.parsed.locations[0].public_url, found)
print(delete_file.sync_detailed(fid, client=server).status_code)
